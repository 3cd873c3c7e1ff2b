"""A browser without scripts: it keeps cookies, follows redirects and submits forms, on loopback only."""

import html
import re
from urllib.parse import urljoin, urlsplit

import requests


class Browser:
    def __init__(self, ca_certificate=None):
        self.session = requests.Session()
        self.session.trust_env = False
        self.session.verify = ca_certificate or True
        self.page = None

    def open(self, url, *, until=None):
        """Returns the page at the end of all redirects, or the first redirect's URL that contains `until`."""
        return self._follow(self._send("GET", url), until)

    def submit(self, *, containing="", until=None, **fields):
        """Submits the first form of the page whose HTML contains this text."""
        forms = re.findall(r"<form([^>]*)>(.*?)</form>", self.page.text, re.S)
        attributes, content = next(form for form in forms if containing in "".join(form))
        action = re.search(r'action="([^"]*)"', attributes)
        hidden = dict(re.findall(r'<input type="hidden" name="([^"]+)" value="([^"]*)"', content))
        url = urljoin(self.page.url, html.unescape(action[1]) if action else "")
        origin = "{}://{}".format(*urlsplit(self.page.url))
        return self._follow(self._send("POST", url, data=hidden | fields, headers={"Origin": origin}), until)

    def click(self, text, *, until=None):
        (target,) = re.findall(rf'<a [^>]*href="([^"]+)"[^>]*>{re.escape(text)}</a>', self.page.text)
        return self.open(urljoin(self.page.url, html.unescape(target)), until=until)

    @property
    def text(self):
        return html.unescape(re.sub(r"<[^>]+>", " ", self.page.text))

    def _send(self, method, url, **options):
        assert urlsplit(url).hostname == "127.0.0.1", url
        return self.session.request(method, url, allow_redirects=False, timeout=30, **options)

    def _follow(self, response, until):
        for _ in range(10):
            if not response.is_redirect:
                self.page = response
                return response
            url = urljoin(response.url, response.headers["location"])
            if until and until in url:
                return url
            response = self._send("GET", url)
        raise AssertionError(f"too many redirects, last to {response.url}")
