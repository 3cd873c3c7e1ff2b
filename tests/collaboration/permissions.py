"""Who has access to what, according to docs/users/sharing.md, links.md, groups.md and credentials.md."""

from .model import GROUP, covers

READERS = ("reader", "writer", "manager")
WRITERS, MANAGERS = READERS[1:], READERS[2:]


class Permissions:
    """Judges for one site. With `any`, it says what the site may allow, and with `all` what it must."""

    def __init__(self, quantifier, site):
        self._quantifier, self._site = quantifier, site

    def accepts(self, credential):
        return self._is(credential.is_valid, True) and self.is_active(credential.user)

    def is_active(self, user):
        return self._is(user.state, "active")

    def has_role(self, user, bucket, roles):
        """The owner of a bucket has every role."""
        return self._holds(bucket.owner, lambda owner: self._includes(owner, user, roles))

    def reads(self, credential, bucket, key, size):
        user = credential.user
        if not self._reaches(credential, bucket, key) or not self.is_not_denied(user, bucket, key):
            return False
        grants = self.grants(credential, bucket, key)
        is_given = any(size in grant.given and (user, size) not in grant.withheld for grant in grants)
        if credential.link:
            return is_given and self.has_role(user, bucket, MANAGERS)
        return is_given or self.has_role(user, bucket, READERS)

    def writes(self, credential, bucket, key):
        return self._reaches(credential, bucket, key) and (
            self.has_role(credential.user, bucket, WRITERS)
            or any(grant.may_write for grant in self.grants(credential, bucket, key))
        )

    def is_not_denied(self, user, bucket, key):
        return self._holds(bucket.deny, lambda deny: not (deny and deny[0] is user and covers(deny[1], key)))

    def grants(self, credential, bucket, key):
        """The shares or the link through which a credential reaches a key."""
        grants = self.received(credential, bucket)
        return [grant for grant in grants if self._holds(grant.path, lambda path: covers(path, key))]

    def received(self, credential, bucket):
        def is_recipient(recipient):
            return recipient is credential if credential.link else self._includes(recipient, credential.user)

        return [it for it in bucket.grants if is_recipient(it.recipient) and self._is(it.is_active, True)]

    def _reaches(self, credential, bucket, key):
        scope = credential.scope
        return self.accepts(credential) and (not scope or (scope[0] is bucket and covers(scope[1], key)))

    def _includes(self, principal, user, roles=READERS):
        return principal is user or (principal == GROUP and self._is(user.role, *roles))

    def _is(self, setting, *values):
        return self._holds(setting, lambda value: value in values)

    def _holds(self, setting, condition):
        return self._quantifier(map(condition, setting.at(self._site)))


def may(site):
    return Permissions(any, site)


def must(site):
    return Permissions(all, site)


# Allows whatever was allowed at some time.
EVER = may(None)
