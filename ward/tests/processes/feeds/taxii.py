"""TAXII collections that medallion cannot imitate, each at /api/collections/NAME/objects/.

Usage: taxii.py FOLDER PLAIN_PORT TLS_PORT OTHER_PORT. TLS_PORT demands a client certificate, and
OTHER_PORT accepts one. It writes FOLDER/own.pem, which has the key and the certificate of both
server and client, and appends to FOLDER/other which credentials each request to OTHER_PORT had.
"""

import datetime
import json
import ssl
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

FOLDER, (PLAIN_PORT, TLS_PORT, OTHER_PORT) = Path(sys.argv[1]), map(int, sys.argv[2:])
OWN, PEM = FOLDER / "own.pem", serialization.Encoding.PEM


def write_certificate():
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "taxii")])
    now, day = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(days=1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - day, now + day)
    names = x509.SubjectAlternativeName([x509.DNSName("localhost")])
    OWN.touch(0o600)
    OWN.write_bytes(
        builder.add_extension(names, False).sign(key, hashes.SHA256()).public_bytes(PEM)
        + key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )


def page(number, **fields):
    indicator = {
        "type": "indicator",
        "spec_version": "2.1",
        "id": f"indicator--00000000-0000-4000-8000-{number:012}",
        "created": "2024-01-01T00:00:00.000Z",
        "modified": "2024-01-01T00:00:00.000Z",
        "valid_from": "2024-01-01T00:00:00Z",
        "valid_until": "2999-01-01T00:00:00Z",
        "pattern_type": "stix",
        "pattern": f"[ipv4-addr:value = '198.51.100.{number % 250}']",
    }
    return {"objects": [indicator], **fields}


class Collections(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def log_message(self, *_):
        pass

    def answer(self, status, body="", headers=()):
        body = (body if isinstance(body, str) else json.dumps(body)).encode()
        self.send_response(status)
        for name, value in [("Content-Length", len(body)), *headers]:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        url = urlsplit(self.path)
        name, query = url.path.split("/")[3], dict(parse_qsl(url.query))
        if self.server.server_port == OTHER_PORT:
            with open(FOLDER / "other", "a") as log:
                print(self.headers["Authorization"], self.connection.getpeercert(), file=log)
            if name == "moved":
                return self.answer(307, headers=[("Location", "/api/collections/empty/objects/")])
            return self.answer(200, {})
        if self.headers["Authorization"] != "Bearer TOKEN-CANARY":
            return self.answer(401)
        if name.isdigit():
            return self.answer(int(name), "BODY-CANARY")
        if name == "moved":
            target = f"https://localhost:{OTHER_PORT}{self.path}"
            return self.answer(302, headers=[("Location", target)])
        if name == "login":
            return self.answer(200, "<html>BODY-CANARY</html>")
        if name == "endless":
            number = int(query.get("next", 100))
            return self.answer(200, page(number, more=True, next=str(number + 1)))
        if (FOLDER / "repeat").exists():
            return self.answer(200, page(9, more=True, next="same"))
        # Three objects, on pages without `next`.
        days = {1: 1, 2: 1, 3: 1} if name.startswith("equal") else {1: 1, 2: 2, 3: 3}
        dates = {number: f"2024-01-{day:02}T00:00:00.000Z" for number, day in days.items()}
        later = [number for number in dates if dates[number] > query.get("added_after", "")]
        if not later:
            return self.answer(200, {})
        sent = later[: 1 if name == "equal-single" else 2]
        objects = [page(number)["objects"][0] for number in sent]
        date = ("X-TAXII-Date-Added-Last", dates[sent[-1]])
        self.answer(200, {"objects": objects, "more": sent != later}, [date])


write_certificate()
for port, mode in [(TLS_PORT, ssl.CERT_REQUIRED), (OTHER_PORT, ssl.CERT_OPTIONAL)]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(OWN)
    context.load_verify_locations(OWN)
    context.verify_mode = mode
    server = ThreadingHTTPServer(("127.0.0.1", port), Collections)
    server.socket = context.wrap_socket(server.socket, True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
ThreadingHTTPServer(("127.0.0.1", PLAIN_PORT), Collections).serve_forever()
