"""Objects, their attributes and their end."""

import hashlib
import json
from pathlib import Path

from kmip.core.enums import (
    KeyFormatType,
    Operation,
    QueryFunction,
    RevocationReasonCode,
    State,
    Tags,
    Types,
)
from kmip.core.enums import ResultReason as Reason

from case import Case, run, wait_until, ward
from oasis import Player
from payloads import identifier, identifiers, material, name, new_key
from wire import Item, attribute, batch_item, item, payload_of

REVOCATION = item(
    Tags.REVOCATION_REASON, [item(Tags.REVOCATION_REASON_CODE, RevocationReasonCode.SUPERSEDED)]
)


def date(label, seconds):
    return attribute(label, Item(Tags.ATTRIBUTE_VALUE, Types.DATE_TIME, seconds))


class Objects(Case):
    def attributes(self, uid, *labels, minor=4):
        names = [item(Tags.ATTRIBUTE_NAME, label) for label in labels]
        payload = self.server.call(Operation.GET_ATTRIBUTES, identifier(uid), *names, minor=minor)
        return {
            it.at(Tags.ATTRIBUTE_NAME).value: it.at(Tags.ATTRIBUTE_VALUE)
            for it in payload.all(Tags.ATTRIBUTE)
        }

    def test_a_key_is_returned_in_every_state_and_after_its_dates(self):
        uid = self.create()
        key = self.get(uid)
        self.server.call(Operation.ACTIVATE, identifier(uid))
        self.assert_refused(Reason.PERMISSION_DENIED, "active", Operation.DESTROY, identifier(uid))
        self.server.call(Operation.REVOKE, identifier(uid), REVOCATION)
        self.assertEqual((len(key), self.get(uid)), (32, key))

        expired = self.create(date("Activation Date", 1), date("Deactivation Date", 2))
        self.assertEqual(self.attributes(expired)["State"].value, State.DEACTIVATED.value)
        self.assertNotEqual(self.get(expired), key)

    def test_the_server_sets_its_attributes_as_far_as_the_version_has_them(self):
        uid = self.create()
        self.assertTrue(self.attributes(uid, "Fresh")["Fresh"].value)

        digest = self.attributes(uid)["Digest"].at(Tags.DIGEST_VALUE).value
        self.assertEqual(digest, hashlib.sha256(self.get(uid)).digest())
        wait_until(lambda: self.get(uid) and not self.attributes(uid, "Fresh")["Fresh"].value)

        self.assertIn("Sensitive", self.attributes(uid))
        self.assertFalse({"Fresh", "Sensitive"} & set(self.attributes(uid, minor=0)))

    def test_locate_matches_attributes_of_any_type_and_feeds_a_batched_get(self):
        values = ["text", 7, True, b"\0\1", [item(Tags.NAME_VALUE, "nested")]]
        conditions = [attribute(f"x-{number}", value) for number, value in enumerate(values)]
        other = self.create(conditions[0])
        uid = self.create(*conditions)

        self.assertEqual(self.locate(conditions[0]), [uid, other])
        self.assertEqual(self.locate(attribute("x-0", "tex")), [])
        for condition in conditions[1:]:
            self.assertEqual(self.locate(condition), [uid])

        located = batch_item(Operation.LOCATE, *conditions)
        _, got = self.server.batch(located, batch_item(Operation.GET), minor=0)
        self.assertEqual(material(payload_of(got)), self.get(uid))

    def test_rekey_moves_the_name_and_retains_the_former_key(self):
        former = self.create(name("volume 1"), attribute("Object Group", "pool"))
        key = self.get(former)
        second = new_key(name("volume 1"))
        self.assert_refused(Reason.INVALID_FIELD, "`volume 1`", Operation.CREATE, *second)

        (new,) = identifiers(self.server.call(Operation.REKEY, identifier(former)))
        self.assertEqual(self.locate(name("volume 1")), [new])
        self.assertEqual(self.locate(attribute("Object Group", "pool")), [new, former])
        self.assertEqual(self.get(former), key)
        self.assertNotEqual(self.get(new), key)

    def test_a_registered_key_may_name_a_compression(self):
        block = [
            item(Tags.KEY_FORMAT_TYPE, KeyFormatType.RAW),
            Item(Tags.KEY_COMPRESSION_TYPE, Types.ENUMERATION, 1),
            item(Tags.KEY_VALUE, [item(Tags.KEY_MATERIAL, bytes(range(32)))]),
        ]
        key = item(Tags.SYMMETRIC_KEY, [item(Tags.KEY_BLOCK, block)])

        (uid,) = identifiers(self.server.call(Operation.REGISTER, *new_key(), key))
        self.assertEqual(self.get(uid), bytes(range(32)))

    def test_query_lists_exactly_what_is_not_refused_by_name(self):
        query = item(Tags.QUERY_FUNCTION, QueryFunction.QUERY_OPERATIONS)
        listed = {it.value for it in self.server.call(Operation.QUERY, query).all(Tags.OPERATION)}

        for operation in Operation:
            (answer,) = self.server.batch(batch_item(operation))
            reasons = [it.value for it in answer.all(Tags.RESULT_REASON)]
            is_refused = reasons == [Reason.OPERATION_NOT_SUPPORTED.value]
            self.assertEqual(is_refused, operation.value not in listed, operation)

        self.assertEqual(len(listed), 15)
        self.assert_refused(Reason.OPERATION_NOT_SUPPORTED, "Key Pair", Operation.CREATE_KEY_PAIR)

    def test_what_a_client_has_written_stays_text(self):
        uid = self.create(name("a\x1b[2J\nb"), attribute("x-\x1b[31m", "\x1b]0;title\a"))

        for output in (self.operate("list").stdout, self.operate("show", uid).stdout):
            self.assertIn(uid, output)
            self.assertNotIn("\x1b", output)

    def test_the_audit_log_has_the_read_and_not_the_key(self):
        uid = self.create()
        key = self.get(uid)

        lines = run("audit", "tail", "--by", "client:objects", "--output", "json").stdout
        (read,) = [it for it in lines.splitlines() if uid in it and '"ReadKmipObject"' in it]
        self.assertIn("client=objects from=127.0.0.1 operation=Get", read)
        self.assertNotIn(key.hex(), lines)

    def test_the_player_of_cases_fails_on_each_planted_difference(self):
        request, response = Path(__file__).with_name("case.xml").read_text().split("<ResponseM")
        file = self.folder / "case.xml"
        unique = '<UniqueIdentifier type="TextString" value="$UNIQUE_IDENTIFIER_0"/>'

        for right, wrong in [
            ("", ""),
            ("c0ffee", "c0ffef"),
            ("Seed", "Password"),
            ("$NOW", "2001-01-01T00:00:00+00:00"),
            (unique, ""),
            (unique, unique * 2),
        ]:
            file.write_text(f"{request}<ResponseM{response.replace(right, wrong, 1)}")
            self.assertEqual(bool(Player(self.server).play(file)), right != wrong, wrong)


class Destruction(Case):
    def test_destroy_frees_the_name_opens_a_finding_and_can_be_undone(self):
        def findings():
            listed = json.loads(run("finding", "list", "--output", "json").stdout or "[]")
            return [it for it in listed if it["rule"] == "destroyed-key" and self.scope in str(it)]

        uid = self.create(name("disk"))
        key = self.get(uid)
        self.server.call(Operation.DESTROY, identifier(uid))
        self.assert_refused(Reason.ITEM_NOT_FOUND, "kmip undelete", Operation.GET, identifier(uid))
        self.assertEqual(self.locate(name("disk")), [])
        wait_until(findings)

        self.assertIn("30 days", self.operate("erase", uid, "--yes").stderr)
        newer = self.create(name("disk"))
        self.assertIn("--without-names", self.operate("undelete", uid).stderr)
        self.assertEqual(self.operate("undelete", uid, "--without-names").returncode, 0)

        self.assertEqual((self.get(uid), self.locate(name("disk"))), (key, [newer]))
        wait_until(lambda: not findings())


class Quota(Case):
    def test_a_full_scope_refuses_new_keys_and_serves_its_own(self):
        uid = self.create()
        ward("kmip", "quota", "1", "--scope", self.scope)

        self.assert_refused(Reason.GENERAL_FAILURE, "kmip quota", Operation.CREATE, *new_key())
        self.server.call(Operation.ACTIVATE, identifier(uid))
        self.assertEqual(len(self.get(uid)), 32)

        check = ("cluster", "status", "--check", "--only", "kmip")
        wait_until(lambda: "the scope quota has used" in run(*check).stdout)
        ward("kmip", "quota", "2", "--scope", self.scope)
        wait_until(lambda: run(*check).returncode == 0)
