//! The incident plan: the team, what people do in every case, and the deadlines.

mod check;
mod file;
mod period;
mod revision;

use std::time::Duration;

use common::document::DocumentKind;
use common::error::Error;
use inventory::Stored;
use inventory::edit::put;
use kms_client::Client;
use kms_client::documents::IncidentPlan;

pub use self::period::end_ms;
pub use self::revision::{Origin, to_toml};

/// The role that every plan has.
pub const LEAD: &str = "lead";
/// A plan to start from, as TOML with comments.
pub const EXAMPLE: &str = include_str!("example.toml");

#[must_use]
pub fn example() -> IncidentPlan {
    file::read(EXAMPLE).expect("a test reads the example")
}

/// Reads a plan from TOML, and checks it.
///
/// # Errors
///
/// `INVALID_ARGUMENT`, with the line or the name of what is wrong.
pub fn parse(toml: &str) -> Result<IncidentPlan, Error> {
    let plan = file::read(toml)?;
    check::plan(&plan, LEAD)?;
    Ok(plan)
}

/// `None` if none is stored.
pub async fn load(client: &Client) -> Result<Option<Stored<IncidentPlan>>, Error> {
    let document = client.document(DocumentKind::Plan, NAME).await?;
    document.as_ref().map(Stored::parse).transpose()
}

/// Checks a plan, and replaces the stored one. Cases that exist retain their steps and deadlines.
/// Returns a warning of several lines if it was not made from the stored one.
///
/// # Errors
///
/// `CONFLICT` if that would undo another person's changes.
pub async fn store(
    client: &Client,
    plan: &IncidentPlan,
    origin: Origin,
) -> Result<Option<String>, Error> {
    check::plan(plan, LEAD)?;

    let former = client.document(DocumentKind::Plan, NAME).await?;
    let warning = match former.as_ref().map(Stored::<IncidentPlan>::parse) {
        Some(Ok(stored)) => origin.check(&stored, plan, client.id().id())?,
        // A damaged plan must stay replaceable.
        Some(Err(_)) | None => None,
    };

    let revision = former.map_or(0, |it| it.revision);
    put(client, DocumentKind::Plan, NAME, plan, revision).await?;
    Ok(warning)
}

/// The plan of a new case: the stored one, or else the example without its people.
pub(crate) async fn for_new_case(client: &Client) -> Result<IncidentPlan, Error> {
    if let Some(stored) = load(client).await? {
        return Ok(stored.value);
    }
    let mut plan = example();
    for role in &mut plan.roles {
        role.people.clear();
    }
    Ok(plan)
}

/// A sentence for people, if this is the plan of a case that was opened while none was stored.
#[must_use]
pub fn example_note(plan: &IncidentPlan) -> Option<&'static str> {
    let note = "No plan was stored when this case was opened, so it has the example's steps and \
                deadlines. `ward case plan --example` prints a plan to start from.";
    plan.roles
        .iter()
        .all(|role| role.people.is_empty())
        .then_some(note)
}

/// How long a device must work without an alarm after its return.
#[must_use]
pub fn watch(plan: &IncidentPlan) -> Duration {
    period::duration(&plan.watch).unwrap_or(WATCH_DEFAULT)
}

const NAME: &str = "default";
const WATCH_DEFAULT: Duration = Duration::from_secs(24 * 60 * 60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_is_valid_and_reads_back_equal() {
        let mut plan = parse(EXAMPLE).unwrap();
        assert_eq!(plan, example());
        assert_eq!(example_note(&plan), None);
        plan.steps[0].text = "\"a\" \\ <b>\n\u{1b}[2J ü".to_owned();
        assert_eq!(parse(&file::write(&plan).unwrap()).unwrap(), plan);
    }

    #[test]
    fn a_bad_plan_is_refused_with_what_is_wrong() {
        let network = r#"[{ name = "Network on call", phone = "4200" }]"#;
        for (old, new, expected) in [
            ("watch =", "wach =", "line 5: unknown field `wach`"),
            ("watch = \"24h\"", "watch = \"soon\"", "`watch`"),
            ("name = \"lead\"", "name = \"head\"", "no role `lead`"),
            ("name = \"network\"", "name = \"clinical\"", "another role"),
            (network, "[]", "role `network`: it has no people"),
            ("4200", " ", "role `network`: a phone is empty"),
            ("\"hipaa\"", "\"gdpr\"", "deadline `gdpr`: another"),
            ("\"hipaa\"", "\"privacy\"", "another role"),
            ("\"hipaa\"", "\"HIPAA law\"", "a-z"),
            ("\"hipaa\"", "\"watch\"", "Ward uses"),
            ("\"hipaa\"", "\"root-cause\"", "Ward uses"),
            ("\"hipaa\"", "\"follow-up-7\"", "Ward uses"),
            ("\"hipaa\"", "\"isolate\"", "Ward uses"),
            ("\"recover\"", "\"recovery\"", "did you mean recover?"),
            ("\"recover\"", "\"notify\"", "`within`"),
            ("role = \"privacy\"", "role = \"legal\"", "is no role"),
            ("\"60d\"", "\"60\"", "deadline `hipaa`: `within`"),
            (
                "after = \"nis2-notification\"",
                "after = \"gdpr\"",
                "earlier",
            ),
            (
                "after = \"nis2-notification\"",
                "after = \"nis2-report\"",
                "earlier",
            ),
            (
                "after = \"nis2-notification\"",
                "after = \"inform-ward\"",
                "earlier",
            ),
        ] {
            let error = parse(&EXAMPLE.replace(old, new)).unwrap_err();
            assert!(error.message().contains(expected), "{new}: {error}");
        }
        let step = |n| format!("[[step]]\nid = 's{n}'\nphase = 'review'\ntext = 'x'\n");
        let long = EXAMPLE.to_owned() + &(0..1_000).map(step).collect::<String>();
        assert!(parse(&long).unwrap_err().message().contains("too large"));
    }
}
