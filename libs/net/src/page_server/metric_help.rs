//! Adds HELP texts to a page of metrics. Each kind of process has its texts in a file
//! `metrics.txt`, and `tidy` reports a metric that has no line there.

/// Puts a HELP line before the TYPE line of each metric that `texts` describes. A line of `texts`
/// is a name, a blank and the text.
#[must_use]
pub fn with_help(page: &str, texts: &str) -> String {
    let mut described = String::with_capacity(page.len() + texts.len());
    for line in page.lines() {
        if let Some(typed) = line.strip_prefix("# TYPE ")
            && let Some(name) = typed.split_inclusive(' ').next()
            && let Some(help) = texts.lines().find(|text| text.starts_with(name))
        {
            described.extend(["# HELP ", help, "\n"]);
        }
        described.extend([line, "\n"]);
    }
    described
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_gets_the_text_of_its_whole_name() {
        let page = "# TYPE flows gauge\nflows 1\n\n# TYPE other gauge\nother 2\n";
        let texts = "# Flows\nflows_total All flows.\nflows Open flows.\n";
        let expected = format!("# HELP flows Open flows.\n{page}");
        assert_eq!(with_help(page, texts), expected);
    }
}
