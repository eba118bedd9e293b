"""An aiosmtpd server on loopback. It prints its port, and then one line of JSON for each mail.

Usage: server.py plain|starttls|tls PEM_FILE
"""

import asyncio
import email
import email.policy
import json
import ssl
import sys
from typing import Any

from aiosmtpd.smtp import SMTP, AuthResult  # type: ignore[import-not-found]


class Printer:
    async def handle_DATA(self, server: Any, session: Any, envelope: Any) -> str:
        mail: Any = email.message_from_bytes(envelope.content, policy=email.policy.default)
        received = {
            "recipients": envelope.rcpt_tos,
            "headers": dict(mail.items()),
            "body": mail.get_content(),
            "authenticated": bool(session.authenticated),
            "encrypted": server.transport.get_extra_info("ssl_object") is not None,
        }
        print(json.dumps(received), flush=True)
        return "250 OK"


def authenticate(_server: Any, _session: Any, _envelope: Any, _mechanism: str, data: Any) -> Any:
    return AuthResult(success=(data.login, data.password) == (b"ekiden", b"p@ss/word"), handled=False)


async def serve(mode: str, pem_file: str) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem_file)
    starttls = context if mode == "starttls" else None

    def session() -> Any:
        return SMTP(
            Printer(), hostname="test", tls_context=starttls, authenticator=authenticate, auth_require_tls=False
        )

    loop = asyncio.get_running_loop()
    server = await loop.create_server(session, "127.0.0.1", 0, ssl=context if mode == "tls" else None)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(serve(sys.argv[1], sys.argv[2]))
