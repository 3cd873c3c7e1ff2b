"""A researcher who acts at one site, by one of the routes to the files."""

from posixpath import basename, dirname
from urllib.parse import quote

from .checks.access import facts_of_access
from .client import Refused, checked, require
from .model import Credential, is_folder
from .permissions import EVER, READERS, may, must
from .world import Violation

ROUTES = ("s3", "webdav", "sync", "console")


class Actor:
    def __init__(self, world, site, user, route="console"):
        self.world, self.site, self.user, self.route, self.client = world, site, user, route, site.client
        self.credential = self._session() if route == "console" else self._key()

    def _key(self):
        keys = [it for it in self.user.credentials if it.keys and not it.scope]
        if self.route == "sync":
            # A laptop's key has its own tree, in which entries of Shared may be hidden, closed or renamed.
            of_laptops = {laptop.credential for laptop in self.world.laptops.values()}
            keys = [it for it in keys if it not in of_laptops]
        working = [it for it in keys if it.is_valid.at(self.site) == {True}]
        return require(working or keys, "the user has no key")[-1]

    def _session(self):
        for session in [it for it in self.user.credentials if it.site is self.site][-1:]:
            if self.client.browser(session.cookie, "GET", "/api/v1/GetAccount").status == 200:
                return session
        # Failed attempts would make the site refuse later ones.
        require(may(self.site).is_active(self.user), "the user cannot sign in")
        cookie = self.client.submit_password("/sign-in", name=self.user.name)
        return issue(self.world, self.site, Credential("a session", self.user, cookie=cookie, site=self.site))

    def call(self, name, /, **fields):
        return self.client.self_service(self.credential.cookie, name, **fields)

    def request(self, method, bucket, path, headers=(), body=None, **query):
        """Raises `Refused` unless the request succeeds."""
        if self.route == "s3":
            return checked(
                self.client.s3(self.credential.keys, method, f"{bucket}/{path}", headers, body, **query)
            )
        if self.route == "console":
            target = quote(f"/s3/{bucket}/{path}") + "".join(f"?{name}={it}" for name, it in query.items())
            return checked(self.client.browser(self.credential.cookie, method, target, headers, body))
        return self.webdav(method, self.url(bucket, path), headers, body)

    def webdav(self, method, url, headers=(), body=None):
        return checked(self.client.webdav(self.credential.keys, method, url, headers, body))

    def url(self, bucket, path):
        if self.route == "webdav":
            return self.client.webdav_url(f"{bucket}/{path}")
        return self.client.sync_url(self._in_tree(bucket, path))

    def make_parents(self, bucket, path):
        """Only the sync endpoint needs them."""
        parent = dirname(path.rstrip("/"))
        if self.route == "sync" and parent:
            try:
                self.make_parents(bucket, parent)
                self.request("MKCOL", bucket, f"{parent}/")
            except Refused:
                return

    def _in_tree(self, bucket, path):
        site, user = self.site, self.user
        if bucket.name == f"user-{user}" and bucket.owner.at(site) == {user}:
            return path
        if must(site).has_role(user, bucket, READERS):
            return f"Shared/{bucket}/{path}"
        grants = [
            it for other in self.world.buckets_at(site) for it in may(site).received(self.credential, other)
        ]
        names = [basename(root.rstrip("/")) for it in grants for root in it.path.at(None) if root]
        for grant in must(site).grants(self.credential, bucket, path):
            (root, *_), (owner, *_) = grant.path.at(site), bucket.owner.at(site)
            if is_folder(root) and names.count(name := basename(root.rstrip("/"))) == 1:
                return f"Shared/{name} ({owner})/{path.removeprefix(root)}"
        raise Refused("the file has no certain place in the user's tree")

    def has_changed(self, bucket, *keys):
        """Judges a change that the site has accepted."""
        for key in keys:
            if not may(self.site).writes(self.credential, bucket, key):
                rule = "not-revoked" if EVER.writes(self.credential, bucket, key) else "unauthorised"
                self.report(rule, bucket, key, f"changes {bucket}/{key}")

    def has_managed(self, bucket, roles, action):
        if not (
            may(self.site).accepts(self.credential) and may(self.site).has_role(self.user, bucket, roles)
        ):
            rule = "not-revoked" if EVER.has_role(self.user, bucket, roles) else "unauthorised"
            self.report(rule, bucket, "", f"{action} in {bucket}")

    def report(self, rule, bucket, key, action, *more_facts):
        facts = facts_of_access(self.world, self.site, bucket, self.credential, key).union(more_facts)
        text = f"{self.credential} {action} by {self.route} at {self.site}"
        self.world.report(Violation(rule, (self.user, self.site, bucket, *more_facts), text, facts))


def issue(world, site, credential):
    """Notes a new credential. A revocation of all credentials that is still on its way ends it too."""
    credential.is_valid.set(world.event(site), True)
    if any(event.known_at and site not in event.known_at for event in credential.user.revocations):
        credential.is_valid.allow(False)
    credential.user.credentials.append(credential)
    return credential
