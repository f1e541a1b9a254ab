//! Writes the tables of one settings file as Markdown.

use std::collections::BTreeMap;
use std::error::Error;

use super::types::{Definition, Key, Shape, Types};

/// Describes the type `root`, and every table below it. Fails for a key without a comment.
pub(crate) fn describe(root: &str, types: &Types) -> Result<String, Box<dyn Error>> {
    let Some(Definition::Table(keys)) = types.get(root) else {
        return Err(format!("no source has the struct {root}").into());
    };
    let mut page = Page {
        types,
        text: String::new(),
        headings: BTreeMap::new(),
    };
    page.write_table("", keys)?;
    Ok(page.text)
}

struct Page<'a> {
    types: &'a Types,
    text: String,
    /// Under which heading the keys of a type are listed, so that they are listed once.
    headings: BTreeMap<&'a str, String>,
}

impl<'a> Page<'a> {
    /// `prefix` is the table's name with a dot, or empty at the top of the file.
    fn write_table(&mut self, prefix: &str, keys: &'a [Key]) -> Result<(), Box<dyn Error>> {
        let mut tables = Vec::new();
        let mut list = String::new();
        for key in keys {
            if key.comment.is_empty() {
                return Err(format!("give the setting {prefix}{} a doc comment", key.name).into());
            }
            let kind = match self.types.get(&key.type_name) {
                Some(Definition::Table(inner)) => {
                    tables.push((key, inner));
                    continue;
                }
                Some(Definition::Choice(values)) => format!("`\"{}\"`", values.join("\"`, `\"")),
                None => kind_of(&key.type_name)?.to_owned(),
            };
            let list_of = if key.shape == Shape::List {
                "list: "
            } else {
                ""
            };
            let required = if key.is_required { "; required" } else { "" };
            list += &format!(
                "* `{}` ({list_of}{kind}{required}): {}\n",
                key.name, key.comment
            );
        }
        if !list.is_empty() {
            self.text += &format!("\n{list}");
        }
        for (key, inner) in tables {
            self.write_inner_table(prefix, key, inner)?;
        }
        Ok(())
    }

    fn write_inner_table(
        &mut self,
        prefix: &str,
        key: &'a Key,
        inner: &'a [Key],
    ) -> Result<(), Box<dyn Error>> {
        let suffix = if key.shape == Shape::Named {
            ".NAME"
        } else {
            ""
        };
        let name = format!("{prefix}{}{suffix}", key.name);
        let heading = if key.shape == Shape::List {
            format!("`[[{name}]]`")
        } else {
            format!("`[{name}]`")
        };
        let required = if key.is_required { " Required." } else { "" };
        self.text += &format!("\n### {heading}\n\n{}{required}", key.comment);
        if let Some(first) = self.headings.get(key.type_name.as_str()) {
            self.text += &format!(" It has the keys of {first}.\n");
            return Ok(());
        }
        self.text += "\n";
        self.headings.insert(&key.type_name, heading);
        self.write_table(&format!("{name}."), inner)
    }
}

fn kind_of(type_name: &str) -> Result<&'static str, Box<dyn Error>> {
    match type_name {
        "String" => Ok("text"),
        "PathBuf" => Ok("path"),
        "IpAddr" => Ok("IP address"),
        "SocketAddr" => Ok("IP:PORT"),
        "bool" => Ok("boolean"),
        "u8" | "u16" | "u32" | "u64" | "usize" => Ok("number"),
        other => Err(format!("the type {other} is in none of the sources: add its file").into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn described(source: &str) -> Result<String, String> {
        let mut types = Types::new();
        crate::settings::types::read(source, &mut types).unwrap();
        describe("Root", &types).map_err(|error| error.to_string())
    }

    #[test]
    fn keys_have_the_names_and_values_that_serde_reads() {
        let source = r#"
            #[derive(Deserialize)] struct Root {
                /// Its
                /// name.
                id: String,
                /// A way.
                #[serde(default, rename = "route")] routes: Vec<Route>,
                /// A profile.
                #[serde(default)] profile: BTreeMap<String, Route>,
                #[serde(skip)] hidden: Duration,
            }
            #[derive(Deserialize)] struct Route {
                /// Two ways.
                modes: Option<Vec<Mode>>,
            }
            #[derive(Deserialize)] #[serde(rename_all = "kebab-case")]
            enum Mode { TwoParts, #[serde(rename = "1.2")] Old }"#;
        let expected = "\n* `id` (text; required): Its name.\n\
            \n### `[[route]]`\n\nA way.\n\
            \n* `modes` (list: `\"two-parts\"`, `\"1.2\"`): Two ways.\n\
            \n### `[profile.NAME]`\n\nA profile. It has the keys of `[[route]]`.\n";
        assert_eq!(described(source).unwrap(), expected);
    }

    #[test]
    fn a_key_without_a_comment_or_of_an_unknown_type_is_an_error() {
        let root = |field| described(&format!("#[derive(Deserialize)] struct Root {{ {field} }}"));
        assert!(root("id: String").unwrap_err().contains("id a doc comment"));
        assert!(root("/** Set. */ id: Other").unwrap_err().contains("Other"));
    }
}
