//! Whether a fix is available, and what to do.

use advisories::Remedy;
use serde_json::json;

use crate::support::{VENDOR, advisory, answer, catalog};

/// For Lumera 1.4, from texts that are separated by `|` and listed for Orbis too.
fn remedy(category: &str, texts: &str) -> Remedy {
    let mut file = advisory(VENDOR, &[("Lumera", "1.4"), ("Orbis", "*")], "");
    for at in 0..2 {
        let remediation = |text| json!({"category": category, "details": text});
        file["vulnerabilities"][at]["remediations"] = texts.split('|').map(remediation).collect();
    }
    answer(&catalog(&[&file]), "Lumera", "1.4").remedy()
}

fn check(fixable: usize, lines: &str) {
    let is_wrong = |texts: &&str| remedy("vendor_fix", texts).fixable.len() != fixable;
    let wrong: Vec<_> = lines.lines().map(str::trim).filter(is_wrong).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_fix_that_exists_is_available() {
    check(
        2,
        "Update to 2.0.
        Lumera: v2.0
        Install a version after 1.9.
        Apply the security patch.
        Install service pack 3.
        For 1.x, update to 1.5. No fix is planned for 0.x.
        Norvane recommends updating each unit to the most current firmware.
        This is fixed in release 7.
        A firmware update is available that will close the port.
        Norvane has released new firmware.|If you cannot update, isolate the unit.
        Lumera 2.0 fixes this, but Orbis will not be patched.
        For Orbis:|Close port 23.|For Lumera:|Update to 2.0.
        Aktualisieren Sie auf Version 2.0.",
    );
    assert_eq!(remedy("mitigation", "Update to 2.0.").fixable.len(), 2);
}

#[test]
fn advice_plans_and_fixes_of_other_products_are_no_fix() {
    check(
        0,
        "Call your dealer.
        Norvane has released a bulletin.
        Norvane provides updates on this matter on its site.
        Update the firewall rules.
        Install antivirus updates.
        Upgrade connections to TLS 1.2.
        Switch off Telnet on units with version 1.4.
        No patch is available.
        For 4.x, update to 4.5.
        Upgrade to the Tessel 200.
        Norvane is validating a patch that its supplier has released.
        Norvane hasn't released a fix.
        Version 2.0 will fix this.
        Install the patch as soon as it is available.
        Update to 2.0.|Version 2.0 is expected in May.
        Norvane is planning these releases:|Lumera: 2.0
        Updates are available:|Orbis: update to 3.1.
        For Orbis:|Update to 3.1.
        Orbis needs new firmware. Update to 3.1.
        Patches are available for all models except Lumera.
        Norvane has released patches. There is no patch for Lumera.",
    );
    assert!(remedy("fix_planned", "Update to 2.0.").fixable.is_empty());
}

#[test]
fn a_fix_may_be_for_one_vulnerability() {
    check(
        1,
        "Version 2.0 fixes CVE-2024-0001.
        Update to 2.0. There is no fix for CVE-2024-0002.",
    );
}

#[test]
fn advice_has_whole_sentences_and_the_fix_first() {
    let texts = "Lock the room. Owners must ensure:|Norvane recommends this:|Close port 23|\
                 Update to 2.0 from:|https://norvane.example/2|Against the worm:";
    assert_eq!(
        remedy("vendor_fix", texts).advice,
        "Update to 2.0 from: https://norvane.example/2. Lock the room. Norvane recommends this: \
         Close port 23."
    );
}

#[test]
fn the_version_that_ends_the_range_of_a_sibling_is_its_fix() {
    let entries = [("Lumera", "*"), ("Orbis", "<3.1")];
    let catalog = catalog(&[&advisory(VENDOR, &entries, "Update to 3.1.")]);
    let fixable = |model| answer(&catalog, model, "1.0").remedy().fixable.len();
    assert_eq!((fixable("Lumera"), fixable("Orbis")), (0, 2));
}
