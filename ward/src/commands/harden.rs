//! `ward harden`: shows the rules that keep one person from taking over the cluster, and stores
//! them on confirmation (ADR 0083).

use clap::Args;
use common::text::series;
use kms_client::Client;
use kms_client::model::{Administrator, OperatorKey, SecurityReview, SecurityWarning};
use kms_server::policy::hardening::{
    FINGERPRINT_RULE, POLICY_ID, RULES, SOLE_POLICY_ID, SOLE_RULES,
};
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::confirm::is_at_terminal;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print, print_note, prompt};
use crate::table_layout::wrapped;
use crate::text::Table;
use crate::time::local;
use crate::{new_policy, security_warnings};

/// Whether to ask.
#[derive(Args, Debug)]
pub(crate) struct HardenArguments {
    /// Apply the rules without asking. Without it and without a terminal, they are only shown.
    #[arg(long)]
    yes: bool,
    /// Only show the rules. Fails if an administrator would have no approver.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Also refuse to make anybody an administrator or security operator whose key no approver has
    /// confirmed. Without this, one person can get two identities.
    #[arg(long, conflicts_with = "sole_administrator")]
    require_fingerprints: bool,
    /// For a site with one administrator and a spare identity: apply only the rules that need no
    /// second person, and accept the risk that remains.
    #[arg(long)]
    sole_administrator: bool,
}

pub(crate) async fn run(global: &GlobalOptions, arguments: HardenArguments) -> Result<(), Failure> {
    if arguments.sole_administrator {
        Box::pin(for_one(global, arguments)).await
    } else {
        Box::pin(for_team(global, arguments)).await
    }
}

async fn for_team(global: &GlobalOptions, arguments: HardenArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let format = global.format();
    let plan = View::read(&client, arguments.require_fingerprints).await?;
    let is_stored = plan.in_force || plan.replaces;
    let can_confirm = format == Format::Text && is_at_terminal();
    if plan.in_force || arguments.dry_run || !(arguments.yes || can_confirm) {
        print(format, &plan)?;
        if !plan.administrators.is_empty() {
            check_approvers(&plan.administrators, is_stored)?;
        }
        if !plan.in_force {
            let option = arguments
                .require_fingerprints
                .then_some(" --require-fingerprints");
            let command = format!("ward harden{} --yes", option.unwrap_or_default());
            print_note(format_args!(
                "Nothing is changed. `{command}` applies the rules."
            ));
        }
        return Ok(());
    }
    if format == Format::Text {
        print(format, &plan)?;
    }
    check_approvers(&plan.administrators, is_stored)?;
    let question = "If these are all different people, type harden to apply the rules: ";
    if !arguments.yes && prompt(question)?.trim() != "harden" {
        return Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            "nothing was changed",
        ));
    }

    let stored = new_policy::put_text(global, &client, POLICY_ID, &plan.policy, None).await;
    stored.map_err(with_unknown_outcome)?;

    let advice = "the rules were stored: run `ward harden` again to check them";
    let result = View::read(&client, arguments.require_fingerprints).await;
    let result = result.map_err(|it| it.and(advice))?;
    if !result.in_force {
        let sentence = "the stored policy is not these rules: see `ward policy show harden`";
        return Err(Failure::new(Reason::CONFLICT, sentence));
    }
    if format == Format::Json {
        return print(format, &result);
    }
    print_note("The rules are in force. Invitations made earlier stay valid for up to 24 hours.");
    for line in security_warnings::text(&result.warnings).lines() {
        print_note(line);
    }
    Ok(())
}

/// Records that the site accepts what its one administrator can do (ADR 0107).
async fn for_one(global: &GlobalOptions, arguments: HardenArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let format = global.format();
    let review = client.security_review().await?;

    if review.administrators.len() != 2 {
        return Err(Failure::new(Reason::INVALID_ARGUMENT, SPARE_NEEDED));
    }

    let plan = SoleView::new(review);
    let can_confirm = format == Format::Text && is_at_terminal();
    if plan.in_force || arguments.dry_run || !(arguments.yes || can_confirm) {
        print(format, &plan)?;
        print_note(if plan.in_force {
            "Nothing is changed. The rules are already in force."
        } else {
            "Nothing is changed. `ward harden --sole-administrator --yes` applies the rules."
        });
        return Ok(());
    }
    if !arguments.yes {
        print(format, &plan)?;
        if prompt("Type accept to apply the rules and accept that risk: ")?.trim() != "accept" {
            return Err(Failure::new(
                Reason::INVALID_ARGUMENT,
                "nothing was changed",
            ));
        }
    }

    let stored = new_policy::put_text(global, &client, SOLE_POLICY_ID, SOLE_RULES, None).await;
    stored.map_err(with_unknown_outcome)?;

    // The status has no read barrier of its own.
    client.describe_policy(SOLE_POLICY_ID).await?;
    let result = SoleView::new(client.security_review().await?);
    if !result.in_force {
        return Err(Failure::new(Reason::CHECK_FAILED, NOT_ACCEPTED));
    }
    print(format, &result)
}

/// A write whose answer was lost may have been applied.
fn with_unknown_outcome(failure: Failure) -> Failure {
    if failure.may_pass() || *failure.reason() == Reason::DEADLINE {
        return failure.and("it is unknown whether the rules were stored: run this command again");
    }
    failure
}

/// Refuses rules under which an administrator could get no approval.
fn check_approvers(administrators: &[Administrator], is_stored: bool) -> Result<(), Failure> {
    let without = administrators.iter().filter(|it| it.approvers.is_empty());
    let without: Vec<_> = without.map(|it| it.id.as_str()).collect();
    let sentence = if administrators.is_empty() {
        "nothing was changed, since it is unknown who could approve: run this as an \
         administrator, when all nodes are upgraded and unsealed"
            .to_owned()
    } else if without.is_empty() {
        return Ok(());
    } else if is_stored {
        format!(
            "nobody can approve for {}: if two other people can still ask and approve, let them \
             invite an approver with --fingerprint; otherwise restore a backup with \
             `--second-operator`, as docs/operate/recovery.md says",
            series(&without, "and")
        )
    } else {
        format!(
            "nothing was changed, since nobody could approve for {}: let the installation's first \
             operator invite three people with `ward token add NAME --role administrator`, and \
             then revoke that operator with `ward identity revoke`. Add the --fingerprint that \
             each gets from `ward identity prepare`. If you are the only one, see \
             --sole-administrator",
            series(&without, "and")
        )
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

/// When a key ends, by its date or if it stays unused.
fn key_end_ms(key: &OperatorKey) -> Option<u64> {
    let ends = [key.ends_ms, key.unused_ends_ms];
    ends.into_iter().flatten().min().filter(|_| !key.exempt)
}

/// A sentence if the administrator's key outlasts those of all approvers.
fn lockout(id: &str, approvers: &[String], end_ms: impl Fn(&str) -> Option<u64>) -> Option<String> {
    let ends = approvers.iter().map(|it| Some((end_ms(it)?, it)));
    let (last_ms, last) = ends.collect::<Option<Vec<_>>>()?.into_iter().max()?;
    end_ms(id).is_none_or(|own_ms| last_ms < own_ms).then(|| {
        format!(
            "The key of {last}, the last approver for {id}, ends at {}, by its date or if unused. \
             After that only a restore may help: extend it before, with `ward identity edit`.",
            local(last_ms)
        )
    })
}

#[derive(Serialize)]
struct View {
    #[serde(skip)]
    policy: String,
    /// Whether exactly these rules are stored, without an end.
    in_force: bool,
    /// Whether applying them replaces another text under their id.
    replaces: bool,
    rules: Vec<Rule>,
    administrators: Vec<Administrator>,
    /// The ends of keys, however distant, that would leave an administrator without an approver.
    approver_ends: Vec<String>,
    /// Operators who can still join, although nobody has approved their invitations.
    open_invitations: Vec<String>,
    /// What one person can do also under the rules.
    remains: &'static [&'static str],
    warnings: Vec<SecurityWarning>,
}

#[derive(Serialize)]
struct Rule {
    demands: String,
    cost: String,
    cedar: String,
}

impl View {
    /// A stored rule on fingerprints stays, also where the option is left out.
    async fn read(client: &Client, requires_fingerprints: bool) -> Result<Self, Failure> {
        let policies = client.list_policies().await?;
        let stored = if policies.iter().any(|it| it.id == POLICY_ID) {
            Some(client.describe_policy(POLICY_ID).await?)
        } else {
            None
        };
        let has_rule = (stored.as_ref()).is_some_and(|it| it.text.contains("without_fingerprint"));
        let policy = if requires_fingerprints || has_rule {
            format!("{RULES}\n{FINGERPRINT_RULE}")
        } else {
            RULES.to_owned()
        };
        let in_force =
            (stored.as_ref()).is_some_and(|it| it.text == policy && it.ends_ms.is_none());

        let SecurityReview {
            warnings,
            administrators,
            ..
        } = client.security_review().await?;
        let mut approver_ends = Vec::new();
        let mut open_invitations = Vec::new();
        // Whoever may not read identities is told of no administrators.
        if !administrators.is_empty() {
            let known = client.describe_identities().await?;
            let keys = known.keys;
            open_invitations = known.unapproved_invitations;
            for Administrator { id, approvers, .. } in &administrators {
                approver_ends.extend(lockout(id, approvers, |it| key_end_ms(keys.get(it)?)));
            }
        }
        Ok(Self {
            in_force,
            replaces: stored.is_some() && !in_force,
            rules: policy.split("\n\n").map(Rule::read).collect(),
            policy,
            administrators,
            approver_ends,
            open_invitations,
            remains: REMAINS,
            warnings,
        })
    }
}

impl Rule {
    fn text(&self) -> String {
        item("* ", &self.demands) + &item("  ", &format!("Cost: {}", self.cost))
    }

    /// Reads a policy with the comment above it.
    fn read(text: &str) -> Self {
        let (comments, cedar): (Vec<_>, Vec<_>) =
            text.lines().partition(|it| it.starts_with("// "));
        let comment = comments.join(" ").replace("// ", "");
        let (demands, cost) = comment
            .split_once(" Cost: ")
            .unwrap_or((comment.as_str(), ""));
        Self {
            demands: demands.to_owned(),
            cost: cost.to_owned(),
            cedar: cedar.join("\n"),
        }
    }
}

impl Output for View {
    fn text(&self) -> String {
        let mut text = security_warnings::text(&self.warnings);
        text += match (self.in_force, self.replaces) {
            (true, _) => "\nThese rules are in force:\n",
            (false, true) => "\nThese rules would replace the different policy `harden`:\n",
            (false, false) => "\nThese rules would be added, as the policy `harden`:\n",
        };
        text.extend(self.rules.iter().map(Rule::text));
        text += "\nUnder these rules one administrator can still:\n";
        text.extend(self.remains.iter().map(|it| item("* ", it)));
        let mut table = Table::new(&["ADMINISTRATOR", "APPROVERS"]);
        for Administrator { id, approvers, .. } in &self.administrators {
            let approvers = match &approvers[..] {
                [] => "nobody".to_owned(),
                [only] => format!("only {only}"),
                several => several.join(", "),
            };
            table.row([id.clone(), approvers]);
        }
        let absence = wrapped(ABSENCE, COLUMNS).join("\n");
        text = format!("{text}\n{}\n{absence}\n", table.text());
        text += &format!("\n{}\n", wrapped(SUCCESSORS, COLUMNS).join("\n"));
        for id in &self.open_invitations {
            let warning = format!(
                "warning: operator:{id} can still join by an invitation that nobody has approved. \
                 Check who has that token, or wait until it expires."
            );
            text += &item("", &warning);
        }
        for end in &self.approver_ends {
            text += &item("", &format!("warning: {end}"));
        }
        text
    }
}

#[derive(Serialize)]
struct SoleView {
    /// Whether the nodes count the risk as accepted.
    in_force: bool,
    rules: Vec<Rule>,
    warnings: Vec<SecurityWarning>,
}

impl SoleView {
    fn new(review: SecurityReview) -> Self {
        Self {
            in_force: review.warnings.iter().any(|it| it.accepted),
            rules: SOLE_RULES.split("\n\n").map(Rule::read).collect(),
            warnings: review.warnings,
        }
    }
}

impl Output for SoleView {
    fn text(&self) -> String {
        let mut text = security_warnings::text_for_sole_administrator(&self.warnings);
        if !self.in_force {
            text += &format!("\nThese rules would be added, as the policy `{SOLE_POLICY_ID}`:\n");
            text.extend(self.rules.iter().map(Rule::text));
            text += "\nWhoever has either administrator's key can still do everything.\n";
        }
        text
    }
}

/// A paragraph of a list, after a mark of two characters.
fn item(mark: &str, text: &str) -> String {
    format!("{mark}{}\n", wrapped(text, COLUMNS - 2).join("\n  "))
}

const COLUMNS: usize = 80;

const REMAINS: &[&str] = &[
    "Contain, release, retire and revoke devices, revoke gateways, disable keys and seal the \
     cluster: an incident must not wait.",
    "Add devices, and route them to services that two people have added: that is daily work.",
    "Read archives with a reason, and use keys that belong to no application: a use of a key \
     cannot wait for an approval. `ward quota add` limits how much.",
    "Overwrite a secret that is not below app/, and read those that a policy already grants. \
     Overwriting one 16 times erases its earlier versions after seven days: a policy that \
     forbids PutSecret without an approval prevents that.",
    "Save a backup. It opens only with a seal, so keep seals away from administrators.",
];

const SPARE_NEEDED: &str = "nothing was changed: run this as one of exactly two administrators, \
                            whom the first operator has invited before it was revoked. The \
                            commands are in docs/guides/access.md";

const NOT_ACCEPTED: &str = "the rules were stored, but the risk does not count as accepted. Each \
                            key must be able to change policies alone for more than 60 days, one \
                            must be able to approve for the other, no group of the login provider \
                            may make administrators, and the nodes need version 0.4.0. Check that, \
                            and run this again";

const SUCCESSORS: &str = "Invite later colleagues by their keys: they run `ward identity \
                          prepare`, you add --fingerprint to `ward token add`, and the approver \
                          gets that fingerprint from them. Then any two administrators suffice. \
                          If two cannot approve for each other, invite the newer one again in \
                          this way.";

const ABSENCE: &str = "When somebody is ill, any other approver in the row will do. An \
                       administrator with only one approver must then wait, except to contain. \
                       To prepare for that, invite a further approver.";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rule_has_its_demand_and_its_cost() {
        let all = RULES.split("\n\n").chain(SOLE_RULES.split("\n\n"));
        for rule in all.chain([FINGERPRINT_RULE]).map(Rule::read) {
            assert!(rule.cedar.starts_with("@id("), "{}", rule.cedar);
            assert!(rule.demands.ends_with('.') && rule.cost.ends_with('.'));
        }
    }

    #[test]
    fn a_lost_answer_leaves_the_outcome_unknown_but_a_refusal_does_not() {
        let of = |reason| with_unknown_outcome(Failure::new(reason, "failed"));
        assert!(of(Reason::UNAVAILABLE).sentence().contains("unknown"));
        assert_eq!(of(Reason::DENIED).sentence(), "failed");
    }

    #[test]
    fn unknown_approvers_are_refused() {
        assert!(check_approvers(&[], false).is_err());
    }

    #[test]
    fn the_end_of_the_last_approver_is_named() {
        let end_ms = |id: &str| ["bob", "carol"].contains(&id).then_some(id.len() as u64);
        let of = |id: &str, approvers: [&str; 2]| lockout(id, &approvers.map(String::from), end_ms);
        assert!(of("alice", ["bob", "carol"]).unwrap().contains("of carol"));
        assert_eq!(of("alice", ["bob", "dave"]), None);
        assert_eq!(of("bob", ["carol", "carol"]), None);
    }
}
