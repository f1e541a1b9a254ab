//! The version grammar, conditions, and what remediations add to a range.

use crate::support::{VENDOR, advisory, answer, catalog, check_table};

/// The input is `versions` or `versions ~ remediation`.
fn check(table: &str) {
    check_table(table, |input, version| {
        let (versions, remediation) = input.split_once(" ~ ").unwrap_or((input, ""));
        let file = advisory(VENDOR, &[("Lumera", versions)], remediation);
        answer(&catalog(&[&file]), "Lumera", version)
    });
}

#[test]
fn ranges_in_symbols() {
    check(
        "
        vers:all/*                          | 1; _; unknown      |            |
        <= 1.11                             | 1.8; 1.11; 1.11.0  | _; 1.11.2  | 1.12; 2
        <2024.2                             | 2024.1; 3.8        | latest     | 2024.2
        >= 4.0 | <= 4.6                     | 4.0; 4.6           | 4          | 3.9; 4.7
        <=2023.3_Build_93                   | 2023.3 (Build 93)  | Build 9342 | 2023.3 build 94
        vers:generic/>=1.0|<2.0|>=3.0|<=3.4 | 1.9; 3.4           |            | 2.0; 3.4.1; 0.9
        vers:semver/>=1.0.0|!=1.2.0|<2.0.0  | 1.1.0; 2.0.0-rc1   |            | 1.2.0; 2.0.0
        vers:generic/1.2|1.4                | 1.4                |            | 1.3; 1.5
    ",
    );
}

#[test]
fn ranges_in_prose() {
    check(
        "
        Versions 3.06.1803 and prior           | 3.06; 3.6.1803 | 3.06.x      | 3.06.1804
        all versions prior to v2.2             | 2.1.4          |             | 2.2; 2.10
        Version 3.01 and all versions prior    | 2.0            |             | 3.02
        all versions up to 7.6.2               | 7.6.1          | 7.6.2       | 7.6.3
        2.0 up to and including 2.6            | 2.6            |             | 1.9; 2.7
        Versions 2.5 through 3.11              | 3.9            | 2           | 2.4; 3.12
        versions 1.1-1.3.2, sold abroad        | 1.2            |             | 1.0; 1.4
        Versions 6.x prior to 6.6              | 6.5            |             | 5.0; 6.6
        2.20 and later                         | 2.21; 30       | 2.2         | 2.19
        11.x and earlier                       | 11.9; 2        |             | 12.0
        Revisions A.01 to C.0x and 4.0         | B.2; C.09; 4.0 | 4; 4.1      | D.01
        all versions except 2.0                |                | 1.0; 2.0    |
        prior to January 31 2014               |                | 1.0; 40     |
        2.1 onwards                            | 2.1            | 2.0; 3.0    |
        see the manual                         |                | 1.0; _      |
    ",
    );
}

#[test]
fn a_list_clears_nothing_that_it_does_not_name() {
    check(
        "
        Versions 9.13 9.19 and 12.1  | 9.19; 9.19.1; 12.1.0 | 9.7; 10; 13; 12 |
        (Release 1.10 1.11)          | 1.10                 | 1.1             |
        Versions 4.X and 5.X         | 4.2; 5               | 3.0             | 6.0
        HD 16 | HD23                 | HD16; hd 23          | HD20; SV16      |
        1.4.2-9d9eff4                | 1.4.2                | 1.4             |
    ",
    );
}

#[test]
fn letters_and_service_packs() {
    check(
        "
        B.12 and prior                     | B.9; Rev. A; b12; A.30 | Rev. B; 13 | B.13; C
        Revision N and prior               | M.04; N.01             | 7          | P.01
        2.4A or lower                      | 2.4; 2.4 a; 2.3B       |            | 2.4B; 2.5A
        R4.1L1 and prior                   | R3.3L1; 4.1L1 SP2      |            | R4.1L2; 5.1
        VM5.0 and prior                    | VM4; 3.0.1             | XY9.0      | VM6.0; 6.0
        prior to 1.8.4 Service Pack 01     | 1.8.4; 1.8.4 (no SP)   |            | 1.8.4 SP1; 1.9
        prior to 012U000040                | U39; 012U000012        | L50        | U40; 028U00093
        U61 and earlier, L81 and earlier   | U61; L70               | F90        | U70; L82
    ",
    );
}

#[test]
fn versions_as_people_type_them() {
    check(
        "
        2.1 and prior | v2.1; V 2.1; 2,1; Version 2.1; SW 2.1; ２.１; 2.0 or 2.1 | | v2.2; 2,2
        2.1 and prior | | n/a; ?; 2-Jan; 44228; 2.10; 2.x; 2.0 or 3.0; before 3; module 9.0 |
        8.x           | 8.00.01 (35700BAX2) | 22D28 |
    ",
    );
}

#[test]
fn the_text_counts_where_the_field_differs() {
    check(
        "
        Versions 1.3 through 1.5 # >= 1.3 | < 1.5  | 1.5  |     | 1.6
        2.20 # 2.2                                 | 2.20 | 2.2 |
        all old versions # < 2.0                   | 1.0  | 3.0 |
    ",
    );
}

#[test]
fn remediations_close_and_open_questions() {
    check(
        "
        5.89 ~ Upgrade to Version 5.170.5 or later.         | 5.89     | 5.117      | 5.170.5; 6.0
        4.20 and 4.30 ~ v4.20 SR2 will fix it.              | 4.30 SR3 | 4.40       | 4.20 SR2
        prior to 1.7.15 ~ Update to 1.7.15b.                | 1.7.14   | 1.7.15     | 1.7.15b
        all versions ~ Release VF10.1 has the fix.          | VF9.1; _ | VF10.1     |
        <=N ~ Versions N.00 and N.01                        | M.04     | N.01       | P.0
        <=9.33 ~ Versions less than 9.19 are end of life.   | 9.19     |            | 10.1
        all versions ~ See section 4.2 and iOS 10.1.        | 11.0     |            |
        1.0 ~ Version 1.5 fixes CVE-2024-0001.              |          | 1.5        |
        <2.0 ~ Version 2.0 fixes all except CVE-2024-0002.  | 2.0      | 2.1        |
        <=1.3 ~ CVE-2024-0001 is still present in 3.1.      | 2.0; 3.1 | 3.2        |
    ",
    );
}

#[test]
fn a_partial_fix_leaves_only_the_vulnerabilities_that_it_names() {
    let remediation = "Version 2.0 fixes all vulnerabilities except CVE-2024-0002.";
    let catalog = catalog(&[&advisory(VENDOR, &[("Lumera", "<2.0")], remediation)]);
    assert_eq!(answer(&catalog, "Lumera", "1.0").vulnerabilities, [0, 1]);
    assert_eq!(answer(&catalog, "Lumera", "2.0").vulnerabilities, [1]);
}

#[test]
fn a_fix_belongs_to_the_product_that_its_sentence_names() {
    let entries = [
        ("Lumera", "1.0"),
        ("Orbis", "1.0"),
        ("Tessel", "all versions"),
    ];
    let catalog = catalog(&[&advisory(VENDOR, &entries, "Update Lumera to 2.0.")]);
    check_table("2.0 | Tessel | Orbis | Lumera", |version, model| {
        answer(&catalog, model, version)
    });
}

#[test]
fn conditions() {
    check(
        "
        All Windows XP-based versions # *        | Windows XP SP3; WinXP | _; 2.0 | Windows 7
        2.0 and prior on Windows 8.1             | 2.0 (Win 8.1) | 2.0 | 2.1; 1.0 on Windows 10
        all versions on systems such as Windows 2000 | Windows 2000 | Windows NT |
        all devices released prior to July 1 2017 | 2017-06-30 | _; built 2017 | released 02/2018
        all shipped between 2016-August 2018     | March 2016; 05/06/2017 | 03/09/2018 | 13.09.2018
        with wireless option                     | WLAN | _ | no Wi-Fi
        1.0: SN 1388 and higher                  | 1.0 SN 2000 | 1.0 | 1.0, S/N 1000
    ",
    );
}

#[test]
fn builds_prereleases_and_epochs() {
    check(
        "
        vers:generic/<=3.2          | 3.2.0.118; 3.2 SP1; 3.2 build 7 |       | 3.2.1
        vers:maven/>=5.0-M2|<5.1    | 5.0-M3; 5.0.1; 5.1-rc1 | 5.0; 5.1-M1; 5.1-nightly | 4.9; 5.1
        vers:rpm/<2:4.1.0           | 3.9; 1:7.0         | 7.0       | 4.1.0; 3:1.0
        vers:rpm/<2.4.6-97.1        | 2.4.6-90           |           | 2.4.7
        vers:deb/<1.2-1+deb12u2     | 1.2-1; 1.2-1+deb12u1 |         | 1.2-1+deb12u2; 1.3
        vers:deb/<1.2               | 1.2~git5           |           | 1.2
        prior to 5.6 Build 595      | 5.6.400; 5.5       | 5.6       | 5.6.595; 5.7
        2016 R2 and earlier         | 2015; 2016 R1      |           | 2016 R3; 2017
        < V16 Update 3a             | V16 Upd 2; 16 U3   |           | V16 Update 4
        < V3.X.17                   | 3.2.12             |           | 3.2.17
        15.2(5)E and earlier        | 15.2(4)E           |           | 15.2(6)E
        prior to QOS V5.0           | QOS 4.1; 4.1       | BIOS 6.0  | QOS 5.0; 5.1
        prior to VB20               | VA30A              |           | VC10
        Revision D and earlier      | Rev.C; RevB; D2    |           | Rev E
        4.1 and prior               |                    | 4.02      | 4.2
        between 3.0 and 3.4         | 3.2                |           | 3.5
    ",
    );
}

#[test]
fn a_range_that_is_cut_clears_nothing() {
    let listed: Vec<String> = (0..900).map(|minor| format!("1.{minor}.0")).collect();
    check(&format!(
        "vers:generic/{} | 1.90.0 | 1.899.0 |",
        listed.join("|")
    ));
}

#[test]
fn each_release_train_needs_its_own_fix() {
    check(
        "
        1.4 ~ Update to 1.5 or 2.3.                         | 1.4 | 2.1 | 1.5; 1.6; 2.3; 3.0
        before 3.1.5 and 3.2.8 ~ Update to 3.1.5 or 3.2.8.  | 3.1.4; 3.2.0 | | 3.1.6; 3.2.8
        before 2.0 and 3.1                                  | 1.0 | 3.1 | 3.2
    ",
    );
}

#[test]
fn versions_that_need_the_update_are_not_the_fix() {
    for remediation in [
        "Sites that run 4.2 or 4.3 can order the update to 4.7.",
        "Upgrade from 4.2 or 4.3 to 4.7.",
        "Update Lumera 4.2 and 4.3 to 4.7.",
        "Users of 4.2 and 4.3 should install 4.7.",
        "Version 4.7 fixes the flaw in 4.2 and 4.3.",
        "Norvane has released 4.7 for 4.2 and 4.3.",
        "Versions 4.2 and 4.3 must be updated. It is fixed in 4.7.",
        "Update to 4.7 if you have 4.2 or 4.3.",
        "The update to 4.7 is free, and is offered to 4.2 and 4.3 customers.",
        "Lumera 4.2, 4.3: install 4.7.",
        "Apply the patch to 4.2 and 4.3. Or install 4.7.",
    ] {
        check(&format!(
            "4.0 ~ {remediation} | 4.0 | 4.2; 4.3; 4.3.1 | 4.7"
        ));
    }
}

#[test]
fn dates_and_serial_numbers_in_place_of_versions() {
    check(
        "
        units manufactured before March 2019 | mfg 2018; 2017 | _; installed 2020 | DOM 2019-04
        November 11 2017 and prior           | 2017-11-11     | 2.0     | 2018-01-05
        serial number 24031 and prior        | SN 22000       | 3.0     | SN 25000
        all versions on Windows XP or Vista  | Windows XP     | Windows Vista |
    ",
    );
}

#[test]
fn versions_that_may_be_decimals_or_cut_short_are_questions() {
    check(
        "
        1.6 and prior         | 1.5  | 1.52   | 1.7; 1.12; 1.71
        <1.6 ~ Update to 1.6. | 1.5  | 1.52   | 1.6
        1.52 through 1.80     | 1.60 | 1.6    | 1.4
        <=6.3.5.11            | 5    | 6; 6.3 | 7
        <6.00.204             | 5.10 | 6.00   | 6.10
    ",
    );
}

#[test]
fn a_version_without_the_patch_level_is_not_the_fix() {
    check(
        "
        <5.0 ZK2 ~ Update to 5.0 ZK2.           | 5.0 ZK1; 5.0 ZK 1 | 5.0 | 5.0 ZK2; 5.1
        <5.0 HotfixRev12                        | 5.0; 5.0 Hotfix Rev 9 | | 5.0 HotfixRev12
        <5.0 Autumn ~ Update to 5.0 Autumn.     | 4.0    | 5.0 | 5.1
        4.0 ~ Update to 4.2 and apply patch 77. | 4.0    | 4.2 |
        11 ~ Update 11 with patch 11.0.2.       | 11.0.1 |     | 11.0.2
        <=3.8 ~ Update to 3.8.401.              | 3.8.11 |     | 3.8.401
        Rev B-M                                 | G.01   |     | P.01
        prior to QRN4000_v2.16                  | 2.15   |     | 2.16
        <3.0 only when paired                   |        | 2.0 | 3.0
    ",
    );
}

#[test]
fn a_patch_level_in_parentheses_is_part_of_the_version() {
    check(
        "
        < V2.2a (80) ~ Update to V2.2a (80). | 2.2a (62); 2.2a | | 2.2a (80); 2.3a
        before 4.1 (Hotfix 3)  | 4.1; 4.1 HF2 |     | 4.1 (HF3)
        before 4.1 (build 300) | 4.1 (299)    | 4.1 | 4.1.300
        before 4.1 (2019)      | 4.0          |     | 4.1
        before 4.1 (80)        | 4.1 (62)     | 4.1.62 | 4.2
    ",
    );
}

#[test]
fn signs_labels_and_conditions_in_the_text_count() {
    check(
        "
        < 3.2.75 # 3.2.75                  | 3.2.9; SV3.1 |     | 3.2.102
        All versions including 1.5 # 1.5   | 1.4; _       |     |
        MP1.1, MP2.0, and MP3.0            | 2.0          | 2.5 |
        FW 01 ~ Update to FW 02.           | FW01         |     | FW02
        2.0 and later when pairing is on   |              | 2.1 | 1.0
        version 2.0 running Tessel         | 2.0 (Tessel) | 2.0 |
    ",
    );
}

#[test]
fn what_is_not_understood_clears_nothing() {
    check(
        "
        <3.2 ~ Update to 3.2. | 3.1 old | 3.2 failed; 3.2 (planned); 3.2 not installed | 3.2 LTS
        <3.2                  |         | (geplant) 3.2; 3.3-pending; 3.2 予定; 3.2 ab 2027 |
        vers:generic/>=9.1.5|<9.1.5 |   | 9.1.4    |
        <9.1R18.5             | 9.1R18.4 | 9.1.18.4 | 9.2
        <V8.1 SP2 Update 3    | 8.1 SP1 | 8.1.1    | 8.2
    ",
    );
}

#[test]
fn months_are_ordered_by_year_first() {
    check("<=01/2025 | 01/2025; 12/2024 | 3.0 | 04/2025; 01/2026");
}

#[test]
fn versions_that_are_dates() {
    check(
        "
        <8/30/2024   | 2024-05-15; 20240829 | 4.2; 3/4/2024 | 10/15/2024; 15/10/2024; 3/4/2025
        <20230518    | 2023-05-17           | 2023          | 2023-09-12
        <May_1_2024  | 30 April 2024        | 4.2.1         | Aug 2024
        <1.4.05032019 | 1.4.21112017        | 1.4.21012019  | 1.4.01022020
        <=2019-09-21 | 2019-09-21           | 1.8.56        | 2019-10-01
        manufactured prior to August 28 | mfg 03/2024 | _   | mfg 10/2024
    ",
    );
}

#[test]
fn builds_and_updates_in_other_spellings() {
    check(
        "
        <6.3.0.8233          | 6.3.0 build 8232 | 6.3.0   | 6.3.0 build 8233
        prior to 3.03 BN 830 | 3.03 BN 812      | 3.03    | 3.03 BN 830; 6.0
        1.3 Build 14         | 1.3 b14          | 1.3 b15 |
        prior to A11_U05     | A11_U03          |         | A11_U05
        <4.4 SP7             | 4.4 SP6          | 4.4.1211; 4.20.1106 | 4.5
        <=3.3.5              | 3.3 SP4          | 3.3 SP6 | 3.4
        <=7.2                | 7.2 (no patch)   | 7.2 + fix |
        <7.1 is affected by CVE-2024-0001 | 7.0 |          | 7.1
        16 through 20        | 20.04            |         | 21.0
        4.02 (10.95.208) and earlier | 10.95.201; 4.01 |  | 10.95.209
        <=2.0                | Rev B, FW 2.0    |         | 2.1 (64-bit)
        >= 5.0 | < 8.0 # 5.0 | < 8.0 | 6.0      |         | 4.0
    ",
    );
}

#[test]
fn a_range_and_its_fix_must_agree() {
    check(
        "
        <=3.3 ~ Update to 3.3.                          | 3.2 | 3.3 | 3.4
        <=3.3 ~ Update to a version later than Lumera 3.3. | 3.3 |  | 3.4
        >=2.0 ~ It is fixed in 4.8.                     | 4.7 | 4.8 | 1.0
        <=2.0 ~ Update to 3.1.                          |     | 3.x | 4.x
        2017 R2 ~ Upgrade to 2017 R2 SP1.               | 2017 R2 | | 2017 R2 SP1
        1.0 ~ Update to the following if it is used: Lumera 1.2 | 1.0 | 1.1 | 1.2
    ",
    );
}

#[test]
fn a_version_outside_the_range_is_not_cleared_against_the_prose() {
    check(
        "
        4.0 to 4.4 ~ Update to 4.5.                                     | 4.2 |     | 3.2; 4.5
        4.0 to 4.4 ~ Older, unsupported versions are also affected.     | 4.2 | 3.2 | 4.5
        4.0 to 4.4 ~ Versions 3.x and earlier were not evaluated.       | 4.2 | 3.2 | 4.5
        4.0 to 4.4 ~ Earlier releases should be considered vulnerable.  | 4.2 | 3.2 | 4.5
        4.0 to 4.4 ~ Earlier versions are not affected.                 | 4.2 |     | 3.2
        4.0 ~ Update to 4.5. The second vulnerability has not been mitigated. | 4.0 | 4.5 |
        4.0 ~ Update to 4.5. Manual steps are needed for CWE-757.       | 4.0 | 4.5 |
        4.0 ~ Update to 4.5 and apply the Credential Tool.              | 4.0 | 4.5 |
        4.0 ~ Download and apply version 4.5.                           | 4.0 |     | 4.5
        4.0 ~ First upgrade to 4.1 and then install 4.5.                | 4.0 | 4.1 | 4.5
        <5.1.0 ~ Update to 5.1.0.   | 5.0.9-1 | 5.1.0-1; 5.1.0-0.3.7 | 5.1.0; 5.1.1-1
        vers:semver/<5.1.0          |         | 5.1.0-1; 5.1.0-x.7   | 5.1.0
    ",
    );
}
