"""An HTTPS server for a folder, and a CONNECT proxy that leads only to that server.

Usage: server.py FOLDER HTTPS_PORT PROXY_PORT. It writes FOLDER/ca.pem, serves FOLDER/www, and
appends a line for each request to FOLDER/log. A file NAME.answer with a status and lines
`Header: value` replaces the answer for NAME.
"""

import base64
import datetime
import hashlib
import select
import socket
import ssl
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

FOLDER, HTTPS_PORT, PROXY_PORT = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
PEM = serialization.Encoding.PEM


def certificate(name, key, issuer_key, extension):
    def named(text):
        return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text)])

    now, day = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(days=1)
    builder = x509.CertificateBuilder(
        named("authority"), named(name), key.public_key(), x509.random_serial_number(),
        now - day, now + day,
    )
    return builder.add_extension(extension, False).sign(issuer_key, hashes.SHA256())


def tls_context():
    ca_key, key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    ca = certificate("authority", ca_key, ca_key, x509.BasicConstraints(True, None))
    names = x509.SubjectAlternativeName([x509.DNSName("localhost")])
    (FOLDER / "ca.pem").write_bytes(ca.public_bytes(PEM))
    (FOLDER / "server.pem").write_bytes(
        certificate("server", key, ca_key, names).public_bytes(PEM)
        + key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(FOLDER / "server.pem")
    return context


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self, status, headers=(), body=b""):
        with open(FOLDER / "log", "a") as log:
            log.write(f"{int(time.monotonic() * 1000)} {status} {self.path.split('?')[0]}\n")
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **dict(headers)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


class Files(Handler):
    def do_GET(self):
        path = FOLDER / "www" / self.path.split("?")[0].lstrip("/")
        special = Path(f"{path}.answer")
        if special.is_file():
            status, *headers = special.read_text().splitlines()
            return self.answer(int(status), [it.split(": ") for it in headers], b"BODY-CANARY")
        if not path.is_file():
            return self.answer(404, body=b"BODY-CANARY")
        body = path.read_bytes()
        etag = f'"{hashlib.sha256(body).hexdigest()}"'
        if self.headers["If-None-Match"] == etag:
            return self.answer(304)
        self.answer(200, [("ETag", etag)], body)


class Proxy(Handler):
    def do_CONNECT(self):
        self.close_connection = True
        expected = "Basic " + base64.b64encode(b"ward:PROXY-CANARY").decode()
        if self.headers["Proxy-Authorization"] != expected:
            return self.answer(407)
        if self.path != f"localhost:{HTTPS_PORT}":
            return self.answer(403)
        with socket.create_connection(("127.0.0.1", HTTPS_PORT)) as server:
            self.answer(200)
            other = {server: self.connection, self.connection: server}
            while True:
                for source in select.select(list(other), [], [])[0]:
                    if not (data := source.recv(65536)):
                        return
                    other[source].sendall(data)


context = tls_context()
files = ThreadingHTTPServer(("127.0.0.1", HTTPS_PORT), Files)
files.socket = context.wrap_socket(files.socket, server_side=True, do_handshake_on_connect=False)
threading.Thread(target=files.serve_forever, daemon=True).start()
ThreadingHTTPServer(("127.0.0.1", PROXY_PORT), Proxy).serve_forever()
