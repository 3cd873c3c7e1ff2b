"""A mail server on loopback."""

import email
import email.policy
import socketserver
import threading


class MailServer(socketserver.ThreadingTCPServer):
    """Accepts every mail, and keeps it."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            self.wfile.write(b"220 test\r\n")
            for line in self.rfile:
                if line.startswith(b"DATA"):
                    self.wfile.write(b"354 go on\r\n")
                    text = b"".join(iter(self.rfile.readline, b".\r\n"))
                    self.server.mails.append(email.message_from_bytes(text, policy=email.policy.default))
                self.wfile.write(b"221 bye\r\n" if line.startswith(b"QUIT") else b"250 ok\r\n")

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.mails = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def take(self, to):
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
