//! Which releases a text may mean of a system that numbers them, as all but Windows do.

use super::release::Release;
use super::terms::{is_among, is_neutral, is_number, service_pack, terms};

/// The releases that fit every number of the text; none if a term is not understood.
pub(super) fn candidates<'a>(
    product: &str,
    typed: &[String],
    all: impl Iterator<Item = &'a Release>,
) -> Vec<&'a Release> {
    let Some(numbers) = numbers(product, without_apple_build(product, typed)) else {
        return Vec::new();
    };

    let meant = Vec::from_iter(all.filter(|release| {
        let cycle = format!("{}.", release.cycle);
        numbers
            .iter()
            .all(|number| number.starts_with(&cycle) || cycle.starts_with(number))
    }));

    // Solaris has the releases `11` and `11.4`, and the second does not mean the first.
    let exact = meant.iter().copied().find(|release| {
        let cycle = format!("{}.", release.cycle);
        release.cycle.contains('.') && numbers.iter().any(|number| number.starts_with(&cycle))
    });
    exact.map_or(meant, |release| vec![release])
}

/// The numbers that the terms stand for, each with a final dot. `None` if one is not understood.
fn numbers(product: &str, typed: &[String]) -> Option<Vec<String>> {
    let name = terms(product);
    let pack = typed.iter().map(String::as_str).find_map(service_pack);

    let mut numbers = Vec::new();
    for term in typed {
        if name.contains(term) || is_neutral(term) || is_edition(product, term) {
            continue;
        }

        let number = if is_number(term) && !is_kernel(product, term) {
            term.as_str()
        } else {
            number_of_code_name(product, term)?
        };
        numbers.push(match pack {
            Some(pack) => format!("{number}.{pack}."),
            None => format!("{number}."),
        });
    }
    Some(numbers)
}

fn is_edition(product: &str, term: &str) -> bool {
    is_among("gnu linux server", term)
        || EDITIONS
            .iter()
            .any(|(owner, editions)| *owner == product && is_among(editions, term))
}

fn number_of_code_name(product: &str, term: &str) -> Option<&'static str> {
    CODE_NAMES
        .iter()
        .find(|(owner, _, name)| *owner == product && is_among(name, term))
        .map(|(_, number, _)| *number)
}

/// `Debian 6.12.43` names the kernel, and `Debian 6.0.10` the release.
fn is_kernel(product: &str, number: &str) -> bool {
    let parts = Vec::from_iter(number.split('.'));
    is_among("centos debian rhel ubuntu", product)
        && matches!(parts[..], ["2" | "3" | "4" | "5" | "6", minor, _, ..] if minor != "0")
}

/// A build such as `24B83` follows the version of macOS. With the letter H it is one term.
fn without_apple_build<'a>(product: &str, typed: &'a [String]) -> &'a [String] {
    if product != "macos" {
        return typed;
    }

    match typed {
        [rest @ .., major, letter, minor]
            if is_number(major) && letter.len() == 1 && minor.parse::<u32>().is_ok() =>
        {
            rest
        }
        [rest @ .., last] if last.contains('h') && last.split('h').all(is_number) => rest,
        _ => typed,
    }
}

/// Terms that do not change the end of a product's support. `Core` would change that of Ubuntu.
const EDITIONS: [(&str, &str); 6] = [
    ("android", "google"),
    ("centos", "core final"),
    ("macos", "apple"),
    ("qnx", "neutrino rtos"),
    ("rhel", "enterprise workstation client desktop as es ws"),
    ("ubuntu", "canonical desktop ltsc"),
];

/// Product, release, and its name.
const CODE_NAMES: &[(&str, &str, &str)] = &[
    ("android", "4.4", "kitkat"),
    ("android", "5", "lollipop"),
    ("android", "6", "marshmallow"),
    ("android", "7", "nougat"),
    ("android", "8", "oreo"),
    ("android", "9", "pie"),
    ("debian", "6", "squeeze"),
    ("debian", "7", "wheezy"),
    ("debian", "8", "jessie"),
    ("debian", "9", "stretch"),
    ("debian", "10", "buster"),
    ("debian", "11", "bullseye"),
    ("debian", "12", "bookworm"),
    ("debian", "13", "trixie"),
    ("macos", "10.14", "mojave"),
    ("macos", "10.15", "catalina"),
    ("macos", "11", "big sur"),
    ("macos", "12", "monterey"),
    ("macos", "13", "ventura"),
    ("macos", "14", "sonoma"),
    ("macos", "15", "sequoia"),
    ("macos", "26", "tahoe"),
    ("rhel", "5", "tikanga"),
    ("rhel", "6", "santiago"),
    ("rhel", "7", "maipo"),
    ("rhel", "8", "ootpa"),
    ("rhel", "9", "plow"),
    ("rhel", "10", "coughlan"),
    ("ubuntu", "12.04", "precise pangolin"),
    ("ubuntu", "14.04", "trusty tahr"),
    ("ubuntu", "16.04", "xenial xerus"),
    ("ubuntu", "18.04", "bionic beaver"),
    ("ubuntu", "20.04", "focal fossa"),
    ("ubuntu", "22.04", "jammy jellyfish"),
    ("ubuntu", "24.04", "noble numbat"),
];
