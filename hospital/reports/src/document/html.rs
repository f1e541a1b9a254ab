//! A document as one HTML file, which loads nothing and runs nothing.

use common::text::escape_markup;

use crate::document::model::{
    Block, Document, Drawing, Label, Rect, Section, Shape, Table, Text, Tone,
};

impl Document {
    #[must_use]
    pub fn html(&self) -> String {
        let sections: String = self.sections.iter().map(section).collect();
        format!(
            "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
             <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
             <title>{}</title>\n<style>\n{STYLE}</style>\n</head>\n<body>\n<main>\n<h1>{}</h1>\n\
             {}{}{sections}</main>\n{}</body>\n</html>\n",
            escape_markup(&self.full_title),
            escape_markup(&self.title),
            optional(
                "<p class=\"subtitle\">",
                &escape_markup(&self.subtitle),
                "</p>"
            ),
            optional("<p class=\"summary\">", &text(&self.summary), "</p>"),
            optional("<footer>", &escape_markup(&self.footer), "</footer>"),
        )
    }
}

/// An element, unless it has no content.
fn optional(start: &str, content: &str, end: &str) -> String {
    if content.is_empty() {
        String::new()
    } else {
        format!("{start}{content}{end}\n")
    }
}

fn section(section: &Section) -> String {
    let blocks: String = section.blocks.iter().map(block).collect();
    let end = format!(" <small>{}</small></h2>", escape_markup(&section.period));
    let heading = optional("<h2>", &escape_markup(&section.title), &end);
    format!("<section>\n{heading}{blocks}</section>\n")
}

fn block(block: &Block) -> String {
    let list = |tag: &str, items: &[Text]| {
        let items = items.iter().map(|it| format!("<li>{}</li>\n", text(it)));
        format!("<{tag}>\n{}</{tag}>\n", items.collect::<String>())
    };
    match block {
        Block::Paragraph(it) => format!("<p>{}</p>\n", text(it)),
        Block::Numbered(items) => list("ol", items),
        Block::Bullets(items) => list("ul", items),
        Block::Table(it) => table(it),
        Block::Drawing(it) => drawing(it),
        Block::Fields(it) => fields(it),
        Block::Signature(it) => format!("<p class=\"signature\">{}</p>\n", escape_markup(it)),
    }
}

fn text(text: &Text) -> String {
    let strong = escape_markup(&text.strong);
    let mut rest = escape_markup(&text.rest);
    if text.rest.contains('\n') {
        rest = rest.replace("&#10;", "<br>");
    }
    if strong.is_empty() {
        rest
    } else {
        format!("<b style=\"color:{}\">{strong}</b> {rest}", rgb(text.tone))
    }
}

fn table(table: &Table) -> String {
    let class = |is_number| if is_number { " class=\"number\"" } else { "" };
    let head = table.columns.iter().map(|column| {
        let class = class(column.is_number);
        let percent = column.percent;
        let title = escape_markup(column.title);
        format!("<th scope=\"col\"{class} style=\"width:{percent}%\">{title}</th>")
    });
    let rows = table.rows.iter().map(|row| {
        let cells = row.iter().zip(&table.columns);
        let cells =
            cells.map(|(cell, it)| format!("<td{}>{}</td>", class(it.is_number), text(cell)));
        format!("<tr>{}</tr>\n", cells.collect::<String>())
    });
    let head = head.collect::<String>();
    let rows = rows.collect::<String>();
    format!("<table>\n<thead><tr>{head}</tr></thead>\n<tbody>\n{rows}</tbody>\n</table>\n")
}

fn fields(fields: &[(&str, String)]) -> String {
    let rows = fields.iter().map(|(label, value)| {
        let label = escape_markup(label);
        let value = escape_markup(value);
        format!("<tr><th scope=\"row\">{label}</th><td>{value}</td></tr>\n")
    });
    format!("<table>\n{}</table>\n", rows.collect::<String>())
}

fn drawing(drawing: &Drawing) -> String {
    let shapes = drawing.shapes.iter().map(|shape| match shape {
        Shape::Rect(it) => rect(it),
        Shape::Label(it) => label(it),
    });
    format!(
        "<svg role=\"img\" aria-label=\"{}\" viewBox=\"0 0 {} {}\">\n{}</svg>\n",
        escape_markup(&drawing.description),
        drawing.width,
        drawing.height,
        shapes.collect::<String>()
    )
}

fn rect(it: &Rect) -> String {
    let x = it.x;
    let y = it.y;
    let width = it.width;
    let height = it.height;
    let fill = rgb(it.tone);
    format!("<rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" fill=\"{fill}\"/>\n")
}

fn label(it: &Label) -> String {
    let x = it.x;
    let y = it.y;
    let size = it.size;
    let fill = rgb(it.tone);
    let text = escape_markup(&it.text);
    let weight = if it.is_bold { "bold" } else { "normal" };
    let anchor = if it.is_centred { "middle" } else { "start" };
    format!(
        "<text x=\"{x}\" y=\"{y}\" font-size=\"{size}\" font-weight=\"{weight}\" \
         text-anchor=\"{anchor}\" fill=\"{fill}\">{text}</text>\n"
    )
}

fn rgb(tone: Tone) -> String {
    format!("#{}", hex::encode(tone.rgb()))
}

const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";

const STYLE: &str = include_str!("page.css");
