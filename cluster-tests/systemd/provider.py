"""As much of an OpenID Connect provider as a console needs to start. Nobody can log in."""

import json
import socket
import ssl
from pathlib import Path
from typing import Any

from hospital import SERVER
from network import Namespace
from processes import run
from traffic import serve

ISSUER = f"https://{SERVER}"
CLIENT_SECRET = "planted-secret-of-the-console"


def start_provider(server: Namespace, console: str) -> dict[str, Any]:
    """Returns the inventory's variables for a console at that address."""
    request = (
        "req -x509 -newkey rsa:2048 -nodes -keyout web.key -out web.pem -subj /CN=web "
        f"-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:{SERVER},IP:{console}"
    )
    run("openssl", *request.split())
    Path("oidc-secret").write_text(CLIENT_SECRET)
    serve(server, 443, _answer)

    files = ("web.pem", "web.key", "oidc-secret")
    return {
        "ward_files": [{"src": str(Path.cwd() / it), "dest": f"/etc/ward/{it}"} for it in files],
        "ward_console_options": f"""
            --listen {console}:8443 --url https://{console}:8443
            --tls-cert /etc/ward/web.pem --tls-key /etc/ward/web.key
            --oidc-issuer {ISSUER} --oidc-ca /etc/ward/web.pem --oidc-require groups=staff
            --oidc-client-id ward --oidc-client-secret-file /etc/ward/oidc-secret""",
    }


def _answer(stream: socket.socket) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("web.pem", "web.key")

    urls = dict.fromkeys(("issuer", "authorization_endpoint", "token_endpoint", "jwks_uri"), ISSUER)
    body = json.dumps({**urls, "keys": []})
    head = f"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n"
    with context.wrap_socket(stream, server_side=True) as secured:
        secured.recv(8192)
        secured.sendall((head + body).encode())
