"""A mail server on loopback."""

import email
import email.policy
import socketserver
import ssl
import threading
from contextlib import suppress

from .site_log import announce_stopped_service
from .waiting import wait_for


class _Session(socketserver.StreamRequestHandler):
    def handle(self):
        self.server.may_greet.wait(60)
        with suppress(OSError):
            if self.server.security == "tls":
                self.encrypt()
            self.reply(b"220 test")
            while line := self.rfile.readline().strip():
                self.server.commands.append(line)
                self.serve(line.split()[0])

    def serve(self, verb):
        if verb == b"EHLO":
            starttls = b"250-STARTTLS\r\n" if self.server.security == "starttls" else b""
            self.reply(b"250-test\r\n" + starttls + b"250 AUTH PLAIN")
        elif verb == b"STARTTLS":
            self.reply(b"220 go on")
            self.encrypt()
        elif verb == b"DATA":
            self.reply(b"354 go on")
            text = b"".join(iter(self.rfile.readline, b".\r\n"))
            self.server.mails.append(email.message_from_bytes(text, policy=email.policy.default))
            if not (confirmation := (self.server.confirmations or [b"250 ok"]).pop(0)):
                raise ConnectionAbortedError
            self.reply(confirmation)
        elif verb == b"RCPT":
            self.reply(self.server.recipient_reply)
        else:
            self.reply({b"QUIT": b"221 bye", b"AUTH": b"235 ok"}.get(verb, b"250 ok"))

    def reply(self, text):
        self.wfile.write(text + b"\r\n")

    def encrypt(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.server.certificate)
        self.request = context.wrap_socket(self.request, server_side=True)
        self.setup()


class MailServer(socketserver.ThreadingTCPServer):
    """Keeps every mail. `confirmations` has the replies to the next mails, and None hangs up instead."""

    daemon_threads = True

    def __init__(self, security="none", certificate=None):
        super().__init__(("127.0.0.1", 0), _Session)
        self.security, self.certificate = security, certificate
        self.mails, self.commands, self.confirmations, self.may_greet = [], [], [], threading.Event()
        self.recipient_reply = b"250 ok"
        self.may_greet.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *error):
        announce_stopped_service("service=Mail")
        self.shutdown()
        super().__exit__(*error)

    def take(self, to):
        wait_for(lambda: self.mails, 30, "a mail arrives")
        (mail,), self.mails = self.mails, []
        assert mail["To"] == to
        return mail.get_content()

    def environment(self):
        """The settings with which nodes send their mail here."""
        return {
            "MUCURA_MAIL_SERVER": f"127.0.0.1:{self.server_address[1]}",
            "MUCURA_MAIL_SECURITY": "none",
            "MUCURA_MAIL_FROM": "Stockage <s@example.org>",
        }
