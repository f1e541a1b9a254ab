"""Who is served, and what bad input does."""

import ssl
import struct
import subprocess

from kmip.core.enums import Operation, Tags
from kmip.core.enums import ResultReason as Reason

from case import ADDRESS, Case, run, wait_until, ward
from payloads import identifier, identifiers, material, name, new_key
from wire import Refused, attribute, batch_item, decode, item, message, payload_of, tls_context


def refusal_with(text):
    def find():
        refused = ward("kmip", "client", "list")["refused"]
        return [it for it in refused if text in it["cause"] + it["subject"]]

    return wait_until(find)[0]


class Clients(Case):
    def test_a_scope_shares_its_objects_among_its_clients_and_with_no_other(self):
        uid = self.create(name("shared"))
        partner = self.connect(self.add_client("partner", self.scope))
        self.assertEqual(material(partner.call(Operation.GET, identifier(uid))), self.get(uid))

        other = self.connect(self.add_client("stranger", "other"))
        self.assertEqual(identifiers(other.call(Operation.LOCATE)), [])
        for operation in (Operation.GET, Operation.DESTROY):
            self.assert_refused(Reason.ITEM_NOT_FOUND, "", operation, identifier(uid), server=other)

    def test_a_revocation_holds_from_the_next_request_of_an_open_connection(self):
        uid = identifier(self.create())
        folder = self.add_client("stolen", self.scope)
        revoked = self.connect(folder)
        revoked.call(Operation.GET, uid)

        ward("kmip", "client", "revoke", "stolen", "--yes")
        reason = Reason.AUTHENTICATION_NOT_SUCCESSFUL
        self.assert_refused(reason, "revoked", Operation.GET, uid, server=revoked)

        again = ("client", "add", "stolen", "--out", folder)
        self.assertIn("was revoked", self.operate(*again).stderr)
        self.assertEqual(self.operate(*again, "--accept-revoked").returncode, 0)
        self.connect(folder).call(Operation.GET, uid)

    def test_an_unknown_client_is_listed_and_can_be_added_by_its_fingerprint(self):
        folder = self.folder / "unknown"
        folder.mkdir()
        (folder / "ca.pem").write_text((self.folder / "ca.pem").read_text())
        files = "-keyout client.key -out client.pem"
        make = f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=array-7 {files}"
        subprocess.run(make.split(), cwd=folder, capture_output=True, check=True)

        refusal = Reason.AUTHENTICATION_NOT_SUCCESSFUL
        self.assert_refused(refusal, "client add", Operation.LOCATE, server=self.connect(folder))
        listed = refusal_with("array-7")
        self.assertIn("TLS13_AES_256_GCM_SHA384", listed["offered"])

        options = ("--scope", self.scope, "--fingerprint", listed["fingerprint"])
        ward("kmip", "client", "add", "array-7", *options)
        context = tls_context(folder)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        self.connect(context=context).call(Operation.LOCATE)

    def test_a_client_with_only_old_suites_is_listed_with_them(self):
        context = tls_context(self.folder)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers("ECDHE-ECDSA-AES128-SHA256")

        with self.assertRaises(OSError):
            self.connect(context=context)
        self.assertIn("AES_128_CBC_SHA256", refusal_with("no usable cipher suite")["offered"])

    def test_each_answer_has_the_version_of_its_request(self):
        for minor in range(5):
            request = message(batch_item(Operation.LOCATE), minor=minor).encode()
            (response,) = decode(self.server.exchange(request))
            version = response.at(Tags.RESPONSE_HEADER, Tags.PROTOCOL_VERSION)
            self.assertEqual([it.value for it in version.value], [1, minor])


class Settings(Case):
    def test_a_narrower_or_mistyped_grant_is_named(self):
        warnings = run("kmip", "grant", "app:kmip", "--scope", "mistyped").stderr
        self.assertIn("no scope mistyped", warnings)
        self.assertIn("ward policy remove grant-kmip-", warnings)

    def test_a_certificate_that_clients_would_refuse_is_not_imported(self):
        files = ("--certificate", self.folder / "client.pem", "--key", self.folder / "client.key")
        refused = run("kmip", "certificate", "import", *files, "--replace")
        self.assertIn("serverAuth", refused.stderr)

    def test_a_sealed_cluster_closes_connections_and_says_why(self):
        uid = self.create()
        self.assertIn("KMIP", run("seal", "--yes").stderr)
        try:
            self.assertIn("the cluster is sealed", run("kmip", "status").stdout)
            self.assertRaises((EOFError, OSError), self.get, uid)
        finally:
            ward("unseal")

        self.server = self.connect()
        self.assertEqual(len(self.get(uid)), 32)


class BadInput(Case):
    def assert_message_refused(self, request, text):
        (response,) = decode(self.connect().exchange(request))
        with self.assertRaisesRegex(Refused, text):
            payload_of(response.at(Tags.BATCH_ITEM))

    def test_what_exceeds_a_limit_is_refused_and_others_are_served(self):
        nested = item(Tags.ATTRIBUTE, [])
        for _ in range(20):
            nested = item(Tags.ATTRIBUTE, [nested])
        locate = batch_item(Operation.LOCATE)

        # It announces a request, and never sends it.
        self.connect().socket.sendall(struct.pack(">II", 0x42007801, 1000))
        for request, text in [
            (struct.pack(">II", 0x42007801, 2**32 - 8), "at most 256 KiB"),
            (message(batch_item(Operation.LOCATE, nested)).encode(), "16"),
            (message(*[locate] * 129).encode(), "more than 128"),
            (message(locate, major=2, minor=0).encode(), "KMIP 2.0"),
            (b"no TTLV.", "no request of KMIP"),
        ]:
            self.assert_message_refused(request, text)
            self.assertEqual(len(self.server.batch(*[locate] * 128)), 128)

    def test_an_object_beyond_a_limit_is_not_stored(self):
        large = new_key(name("large"), attribute("x-large", bytes(17 << 10)))
        self.assert_refused(Reason.GENERAL_FAILURE, "16 KiB", Operation.CREATE, *large)
        self.assertEqual(self.locate(name("large")), [])

    def test_a_response_above_the_clients_limit_is_refused(self):
        get = batch_item(Operation.GET, identifier(self.create()))
        (answer,) = self.server.batch(get, header=(item(Tags.MAXIMUM_RESPONSE_SIZE, 200),))
        self.assertEqual(answer.at(Tags.RESULT_REASON).value, Reason.RESPONSE_TOO_LARGE.value)

    def test_https_is_refused_by_name(self):
        connection = self.connect()
        connection.socket.sendall(f"POST /kmip HTTP/1.1\r\nHost: {ADDRESS}\r\n\r\n".encode())
        self.assertIn(b"KMIP over HTTPS", connection.socket.recv(1000))
