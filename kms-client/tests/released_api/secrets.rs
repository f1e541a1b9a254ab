//! Secrets and the rules of passwords.

use envelope::secret::SecretBytes;
use kms_client::Client;
use kms_client::error::Error;
use kms_client::model::{
    CharacterClass, PasswordRules, SECRET_BYTES_MAX, Secret, SecretValue, SecretVersion,
    SecretWritten,
};

use crate::any;

fn variants_of_character_class(it: &CharacterClass) -> bool {
    matches!(
        it,
        CharacterClass::Lower
            | CharacterClass::Upper
            | CharacterClass::Digits
            | CharacterClass::Symbols
    )
}
const _: [CharacterClass; 4] = CharacterClass::ALL;
fn password_rules_is_made_of(
    length: u32,
    alphabet: Vec<CharacterClass>,
    required: Vec<CharacterClass>,
    symbols: String,
    excluded: String,
    letter_first: bool,
) -> PasswordRules {
    PasswordRules {
        length,
        alphabet,
        required,
        symbols,
        excluded,
        letter_first,
    }
}
const _: usize = SECRET_BYTES_MAX;
fn secret_has(it: &Secret) {
    let _: &String = &it.name;
    let _: &String = &it.owner;
    let _: &Vec<SecretVersion> = &it.versions;
    let _: &Option<u32> = &it.version_in_use;
    let _: &Option<PasswordRules> = &it.rules;
}
fn secret_value_has(it: &SecretValue) {
    let _: &SecretBytes = &it.value;
    let _: &u32 = &it.version;
    let _: &Option<u32> = &it.version_in_use;
}
fn secret_version_has(it: &SecretVersion) {
    let _: &u32 = &it.version;
    let _: &u64 = &it.written_ms;
    let _: &String = &it.author;
    let _: &bool = &it.generated;
}
fn secret_written_has(it: &SecretWritten) {
    let _: &u32 = &it.version;
    let _: &Secret = &it.secret;
}
async fn verbs() {
    let _: Result<Vec<Secret>, Error> = any::<&Client>().list_secrets(any::<&str>()).await;
    let _: Result<Secret, Error> = any::<&Client>().describe_secret(any::<&str>()).await;
    let _: Result<SecretValue, Error> = any::<&Client>()
        .read_secret(any::<&str>(), any::<Option<u32>>(), any::<&str>())
        .await;
    let _: Result<SecretWritten, Error> = any::<&Client>()
        .put_secret(any::<&str>(), any::<&[u8]>(), any::<Option<&str>>())
        .await;
    let _: Result<SecretWritten, Error> = any::<&Client>()
        .generate_secret(
            any::<&str>(),
            any::<Option<&PasswordRules>>(),
            any::<Option<&str>>(),
        )
        .await;
    let _: Result<SecretWritten, Error> = any::<&Client>()
        .rotate_secret(any::<&str>(), any::<Option<&PasswordRules>>())
        .await;
    let _: Result<Secret, Error> = any::<&Client>()
        .update_secret(any::<&str>(), any::<Option<u32>>(), any::<Option<&str>>())
        .await;
    let _: Result<(), Error> = any::<&Client>()
        .delete_secret(any::<&str>(), any::<Option<u32>>())
        .await;
}
fn character_class() {
    let _: &'static str = any::<CharacterClass>().as_str();
}
fn password_rules() {
    let _: PasswordRules = PasswordRules::pin();
    let _: Vec<u8> = any::<&PasswordRules>().characters(any::<&[CharacterClass]>());
    let _: Vec<u8> = any::<&PasswordRules>().first_characters();
    let _: Result<(), Error> = any::<&PasswordRules>().check();
}
