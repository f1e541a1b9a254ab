//! A device that uses a name as a toolkit or an example has it. Servers tell devices apart by these
//! names, and anybody can guess this one.

use collector_api::fact;

use super::evidence::{detection, observed};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut detections = Vec::new();
    for (row, it) in observed(input) {
        let names = [
            ("ae-title", "its AE title is", &*it.ae_title, AE_TITLES),
            (
                "called-ae-title",
                "it calls the AE title",
                &*it.called_ae_title,
                AE_TITLES,
            ),
            (
                "hl7-application",
                "its HL7 application is",
                row.fact(fact::HL7_APPLICATION),
                APPLICATIONS,
            ),
        ];
        for (subject, phrase, name, defaults) in names {
            if defaults.iter().any(|default| is_spelling_of(name, default)) {
                detections.push(Detection {
                    subject: subject.to_owned(),
                    ..detection(
                        row,
                        Severity::Low,
                        (TITLE, REMEDY),
                        format!("{phrase} {name}"),
                    )
                });
            }
        }
    }
    detections
}

fn is_spelling_of(name: &str, default: &str) -> bool {
    let letters = name.bytes().filter(|it| !b"-_ ".contains(it));
    letters
        .map(|it| it.to_ascii_uppercase())
        .eq(default.bytes())
}

const AE_TITLES: &[&str] = &[
    "AE",
    "AET",
    "AETITLE",
    "ANYSCP",
    "ANYSCU",
    "CALLEDAE",
    "CALLINGAE",
    "DCM4CHEE",
    "DCMQRSCP",
    "DEFAULT",
    "ECHOSCP",
    "ECHOSCU",
    "FINDSCU",
    "GETSCU",
    "MOVESCU",
    "MYAE",
    "MYAETITLE",
    "ORTHANC",
    "PYNETDICOM",
    "SCP",
    "SCU",
    "STORESCP",
    "STORESCU",
    "TEST",
    "THISSCU",
];
const APPLICATIONS: &[&str] = &[
    "APP",
    "APPLICATION",
    "DEFAULT",
    "HAPI",
    "HL7",
    "MIRTH",
    "MIRTHCONNECT",
    "SENDAPP",
    "SENDER",
    "SENDINGAPP",
    "SENDINGAPPLICATION",
    "TEST",
    "TESTSENDINGSYSTEM",
];

const TITLE: &str = "a default name is in use";
const REMEDY: &str = "Give the device and its server names of their own, and let the server accept \
    only those. Check whether the device also still has its default passwords.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;
    use super::*;

    #[test]
    fn default_names_count_in_any_spelling() {
        let default = device("ct-1", |seen| {
            (seen.ae_title, seen.called_ae_title) = ("ae_title".into(), "ANY-SCP".into());
            seen.fingerprint_facts.push(v1::Fact {
                name: fact::HL7_APPLICATION.to_owned(),
                value: "Sending App".to_owned(),
            });
        });
        let own = device("ct-2", |it| it.ae_title = "STORESCU-CT2".into());
        let expected = [
            "ct-1 ae-title low: a default name is in use: its AE title is ae_title",
            "ct-1 called-ae-title low: a default name is in use: it calls the AE title ANY-SCP",
            "ct-1 hl7-application low: a default name is in use: \
                its HL7 application is Sending App",
        ];
        check(Rule::DefaultName, [default, own], &expected);
    }
}
