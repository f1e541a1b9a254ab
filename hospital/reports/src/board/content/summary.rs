//! The conclusion, and what is asked of the board.

use common::text::series;
use kms_client::health::AreaState;

use super::phrases::{count, day, devices, number, today};
use crate::board::figures::{Exposure, Report};
use crate::document::{Block, Section, Text};
use crate::limits::ENDING_DAYS;

/// How many devices are exposed, how many of them urgently, and whether that has improved.
pub(super) fn conclusion(report: &Report) -> Text {
    let Some(exposure) = &report.exposure else {
        let month = report.month.format("%B %Y");
        let strong = format!("There are no figures for {month}, because none were recorded then.");
        let now = &report.today.exposure;
        let mut rest = format!("The rest of this report is as of today. {}", headline(now));
        if let Some(warning) = unchecked(report, now) {
            rest = format!("{rest} {warning}");
        }
        return Text::new(strong, rest);
    };
    if exposure.devices == 0 {
        let strong = format!(
            "On {}, no medical device was registered.",
            day(exposure.time_ms)
        );
        return Text::new(
            strong,
            "This report can therefore say nothing about that day.",
        );
    }
    let sentences = [
        (exposure.serious() > 0).then(|| exploited(report, exposure)),
        Some(change(report, exposure)),
        (exposure.unrated > 0).then(|| {
            let devices = count(exposure.unrated, "device", "devices");
            format!("{devices} had an unrated weakness, which may be serious.")
        }),
        accepted(report, exposure),
        unchecked(report, exposure),
        since_then(report, exposure),
        (exposure.serious() > 0).then(|| {
            "These are weaknesses or alarms, not proof of attacks or of harm to patients."
                .to_owned()
        }),
    ];
    let sentences: Vec<_> = sentences.into_iter().flatten().collect();
    Text::new(headline(exposure), sentences.join(" "))
}

fn headline(exposure: &Exposure) -> String {
    let day = day(exposure.time_ms);
    let all = number(exposure.devices);
    match exposure.serious() {
        0 => format!(
            "On {day}, no serious security weakness was known to be open on the hospital's {}.",
            count(
                exposure.devices,
                "networked medical device",
                "networked medical devices"
            )
        ),
        serious => format!(
            "On {day}, {} of the hospital's {all} networked medical devices had a serious \
             security weakness that was still open.",
            number(serious)
        ),
    }
}

fn exploited(report: &Report, exposure: &Exposure) -> String {
    match exposure.exploited {
        0 if report.today.kev_ms.is_none() => {
            "Whether attackers have used any of them was not checked.".to_owned()
        }
        0 if exposure.has_unchecked_systems() => {
            "None is listed as used by attackers, but operating systems were not fully checked."
                .to_owned()
        }
        0 => "Attackers are not known to have used any of these open weaknesses.".to_owned(),
        exploited => format!(
            "On {} of them it was a weakness that attackers have already used elsewhere, or an \
             outdated operating system of a kind that they attack.",
            number(exploited)
        ),
    }
}

fn change(report: &Report, now: &Exposure) -> String {
    let Some((month, before)) = report.previous() else {
        return "There are no figures of the month before to compare with.".to_owned();
    };
    let month = month.format("%B");
    let was = before.serious();
    let is = now.serious();
    if was == is {
        return format!("The total is the same as in {month}.");
    }
    let direction = if is < was { "fallen" } else { "risen" };
    let was = number(was);
    let is = number(is);
    format!("The total has {direction} from {was} in {month} to {is}.")
}

/// An acceptance lowers the total as a fix does, so the conclusion names them.
fn accepted(report: &Report, now: &Exposure) -> Option<String> {
    let before = report
        .previous()
        .map_or(now.accepted, |(_, it)| it.accepted);
    let growth = match now.accepted.saturating_sub(before) {
        0 => String::new(),
        more => format!(" ({} more than in the previous month)", number(more)),
    };
    let mut in_force = report.acceptances.iter().filter(|it| it.is_in_force);
    let exploited = if in_force.any(|it| it.weakness.is_exploited()) {
        " Attackers have also used a weakness that is accepted today."
    } else {
        ""
    };
    let devices = devices(now.accepted);
    (now.accepted > 0).then(|| {
        format!(
            "These numbers omit risks that staff accepted instead of fixing them, on \
             {devices}{growth}.{exploited}"
        )
    })
}

fn unchecked(report: &Report, it: &Exposure) -> Option<String> {
    if it.advisories == 0 {
        let text = "No manufacturers' warnings had been loaded, so most weaknesses cannot show.";
        return Some(text.to_owned());
    }
    let causes = [
        (it.unmatched + it.undecided > 0 || it.has_unchecked_systems())
            .then_some("some devices are not fully checked"),
        (report.has_old_feeds()).then_some("the lists of known weaknesses are out of date"),
    ];
    let causes: Vec<_> = causes.into_iter().flatten().collect();
    (!causes.is_empty())
        .then(|| format!("The true number may be higher: {}.", series(&causes, "and")))
}

fn since_then(report: &Report, then: &Exposure) -> Option<String> {
    let now = &report.today.exposure;
    let serious = number(now.serious());
    let exploited = number(now.exploited);
    ((now.serious(), now.exploited) != (then.serious(), then.exploited)).then(|| {
        format!("Today the total is {serious}, of which {exploited} of a kind already attacked.")
    })
}

/// Of today, since that is when the board can act.
pub(super) fn requests(report: &Report) -> Section {
    let all = [
        incidents(report),
        backups(report),
        deadline(report),
        updates(report),
        acceptances(report),
        gaps(report),
    ];
    let all: Vec<_> = all.into_iter().flatten().collect();
    let block = if all.is_empty() {
        Block::Paragraph(Text::plain("To take note. Nothing needs a decision."))
    } else {
        Block::Numbered(all)
    };
    Section {
        title: "What the board is asked to do".to_owned(),
        period: today(report.created_ms),
        blocks: vec![block],
    }
}

fn incidents(report: &Report) -> Option<Text> {
    let request = "Follow up security incidents.";
    let Some(cases) = report.today.cases else {
        return Some(Text::new(request, "It is not known whether any is open."));
    };

    let open = count(cases.open, "incident is", "incidents are");
    let overdue = count(cases.overdue_deadlines, "deadline has", "deadlines have");

    let sentences = [
        (cases.open > 0).then(|| format!("{open} open.")),
        (cases.overdue_deadlines > 0).then(|| format!("{overdue} passed without an answer.")),
        (cases.next_deadline_ms)
            .map(|ms| format!("An incident's next deadline is on {}.", day(ms))),
    ];
    let sentences: Vec<_> = sentences.into_iter().flatten().collect();
    (!sentences.is_empty()).then(|| Text::new(request, sentences.join(" ")))
}

fn backups(report: &Report) -> Option<Text> {
    let fact = match report.today.backups.unwrap_or(AreaState::Unknown) {
        AreaState::Good => return None,
        AreaState::Bad => "They are missing or fail.",
        AreaState::Warning | AreaState::Unused => "They are not made automatically.",
        AreaState::Unknown => "It is not known whether they work.",
    };

    let rest = format!("{fact} If the keys are lost, archived messages cannot be read again.");
    Some(Text::new(
        "Have the backups of the encryption keys put in order.",
        rest,
    ))
}

fn deadline(report: &Report) -> Option<Text> {
    let now = &report.today.exposure;
    let others = devices(now.other_serious);
    if now.exploited == 0 {
        let strong = format!("Ask management for a plan with dates for the {others}");
        return (now.other_serious > 0).then(|| Text::new(strong, "with a serious weakness."));
    }
    let (request, task) = if report.today.is_exploited_scheduled {
        ("Follow up the scheduled updates of", "keep their dates")
    } else {
        (
            "Set a deadline for",
            "update, replace or disconnect them first",
        )
    };
    let strong = format!("{request} the {}", devices(now.exploited));
    let mut rest = format!(
        "with a weakness that attackers have used, or an outdated system of a kind that they \
         attack: management should {task}"
    );
    if now.other_serious > 0 {
        rest += &format!(", and present a plan for the other {others} with a serious weakness");
    }
    Some(Text::new(strong, rest + "."))
}

fn updates(report: &Report) -> Option<Text> {
    let patches = &report.today.patches;
    let waiting = patches.available + patches.overdue;
    let rest = format!(
        "For {} (accepted risks included), a security update exists but is not scheduled or is \
         overdue.",
        devices(waiting)
    );
    (waiting > 0).then(|| Text::new("Provide staff and downtime.", rest))
}

fn acceptances(report: &Report) -> Option<Text> {
    let in_force = report.acceptances.iter().filter(|it| it.is_in_force);
    let ending = in_force.clone().filter(|it| it.is_ending).count() as u64;
    let exploited = in_force.clone().filter(|it| it.weakness.is_exploited());
    let exploited = exploited.count() as u64;
    let all = in_force.count() as u64;
    let strong = format!("Confirm or reject the {}", count(all, "risk", "risks"));
    let accepted = devices(report.today.exposure.accepted);
    let mut rest =
        format!("that staff have accepted on {accepted} (see \"Decisions and accepted risks\").");
    if exploited > 0 {
        let exploited = count(exploited, "concerns", "concern");
        rest += &format!(" {exploited} a weakness that attackers have used.");
    }
    if ending > 0 {
        let ending = count(ending, "acceptance ends", "acceptances end");
        rest += &format!(" {ending} within {ENDING_DAYS} days.");
    }
    (all > 0).then(|| Text::new(strong, rest))
}

fn gaps(report: &Report) -> Option<Text> {
    let now = &report.today.exposure;
    if now.devices == 0 {
        let rest = "None is registered, so none can be checked.";
        return Some(Text::new("Have the medical devices registered.", rest));
    }
    if now.advisories == 0 {
        let rest = "Without them, devices cannot be checked for published weaknesses.";
        return Some(Text::new("Have the manufacturers' warnings loaded.", rest));
    }
    let unmatched = devices(now.unmatched);
    let questions = devices(now.undecided);
    let systems = now.unknown_systems.unwrap_or(0);
    let tasks = [
        (now.unmatched > 0).then(|| format!("record the model of {unmatched}")),
        (systems > 0).then(|| format!("record the operating system of {}", devices(systems))),
        (now.undecided > 0).then(|| {
            format!("clarify for {questions} whether a manufacturer's security warning applies")
        }),
        (report.has_old_feeds()).then(|| "load current lists of known weaknesses".to_owned()),
    ];
    let tasks: Vec<_> = tasks.into_iter().flatten().collect();
    let rest = format!("Staff should {}.", series(&tasks, "and"));
    (!tasks.is_empty()).then(|| Text::new("Have the checks completed.", rest))
}
