//! The commands of `ward` use helpers, and never each other or the module that starts them. So each
//! can be read, changed and removed alone.

use crate::Violation;
use crate::modules::Crate;
use crate::tree::File;

/// Finds modules below `ward/src/commands` that use another command, or a module above them.
pub fn check(files: &[File]) -> Vec<Violation> {
    let tool = Crate::read("ward", files);
    let is_command = |path: &[String]| path.first().is_some_and(|name| name == "commands");
    let mut violations = Vec::new();
    for (from, module) in tool.modules.iter().filter(|(path, _)| is_command(path)) {
        for (to, named) in tool.named_by(from) {
            let is_above = from.starts_with(&to);
            let is_other_command = from.len() > 1 && is_command(&to) && to.get(1) != from.get(1);
            if is_above || is_other_command {
                let message = format!(
                    "`{}` belongs to another command or to a parent; move it where both can use it",
                    named.join("::")
                );
                violations.push(Violation::new(&module.file, 1, message));
            }
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(list: &str) -> usize {
        let files = [
            ("lib.rs", "mod commands; mod output;"),
            ("output.rs", "pub struct Table;"),
            (
                "commands/mod.rs",
                "mod keys; mod seals; pub struct Cli(keys::Verb);",
            ),
            ("commands/seals.rs", "pub struct Seal;"),
            (
                "commands/keys/mod.rs",
                "mod list; mod view; pub struct Verb(list::List);",
            ),
            ("commands/keys/view.rs", "pub struct View;"),
            ("commands/keys/list.rs", list),
        ];
        check(&files.map(|(path, text)| File::new(&format!("ward/src/{path}"), text))).len()
    }

    #[test]
    fn a_command_uses_helpers_only() {
        assert_eq!(
            violations("struct A(crate::output::Table, super::view::View);"),
            0
        );
        assert_eq!(violations("struct A(crate::commands::seals::Seal);"), 1);
        assert_eq!(violations("struct A(crate::commands::Cli);"), 1);
        assert_eq!(violations("struct A(super::Verb);"), 1);
    }
}
