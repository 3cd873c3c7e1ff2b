"""A person with a browser and a computer, who never gets a key from an operator."""

import json
import re
import subprocess
import uuid

import boto3
from botocore import UNSIGNED
from botocore.config import Config
from botocore.exceptions import ClientError

from .browser import Browser
from .ctl import Ctl
from .demo import binary, first_line
from .programs import environment_for
from .site import Keys

PASSWORD = "twelve monkeys & one cat"
ROLE = "arn:aws:iam::123456789012:role/self"
_SESSION = boto3.session.Session()


def unique(name):
    return f"{name}-{uuid.uuid4().hex[:6]}"


def client(service, demo, keys=None, node=0):
    """A boto3 client for `s3` or `sts`, without retries. `keys` come from STS or `mucuractl --json`."""
    config = Config(
        signature_version=UNSIGNED if keys is None else {"s3": "s3v4", "sts": "v4"}[service],
        retries={"total_max_attempts": 1},
        parameter_validation=False,
        s3={"addressing_style": "path"},
    )
    keys = keys or {}
    return _SESSION.client(
        service,
        endpoint_url=demo.endpoints[node],
        region_name="us-east-1",
        aws_access_key_id=keys.get("AccessKeyId") or keys.get("access_key"),
        aws_secret_access_key=keys.get("SecretAccessKey") or keys.get("secret_key"),
        aws_session_token=keys.get("SessionToken"),
        verify=getattr(demo, "described", {}).get("ca_certificate"),
        config=config,
    )


def operator_of(demo):
    """`mucuractl` with the admin key of a new operator."""
    demo.ctl().create_user(name := unique("operator"))
    key = demo.ctl().json("role", "grant", name, "operator")
    return Ctl(binary("mucuractl"), demo.admin[0], Keys(key["access_key"], key["secret_key"]))


def works(demo, keys):
    try:
        client("s3", demo, keys).list_buckets()
    except ClientError as error:
        assert error.response["Error"]["Code"] in ("AccessDenied", "InvalidAccessKeyId", "InvalidToken")
        return False
    return True


def session_of(demo, keys):
    return client("sts", demo, keys).assume_role(RoleArn=ROLE, RoleSessionName="job")["Credentials"]


class Researcher:
    def __init__(self, demo, folder, name, node=0):
        self.demo, self.name, self.bucket = demo, name, f"user-{name}"
        self.console = demo.described["console"][node]
        self.ca_certificate = demo.described.get("ca_certificate")
        self.browser = Browser(self.ca_certificate)
        # A space, as many home directories on laptops have one.
        self.home = folder / unique(f"home of {name}")
        self.home.mkdir()
        self.environment = {
            "HOME": str(self.home),
            "XDG_CONFIG_HOME": "",
            "AWS_EC2_METADATA_DISABLED": "true",
        }

    @classmethod
    def invited(cls, demo, folder, name, *options):
        """A new user who has accepted an invitation, and whose computer is signed in."""
        person = cls(demo, folder, unique(name))
        person.accept(demo.ctl().json("user", "invite", person.name, *options)["url"])
        return person.log_in()

    def accept(self, invitation):
        self.browser.open(invitation)
        self.browser.submit(password=PASSWORD, again=PASSWORD)
        assert f"Signed in as {self.name}" in self.browser.text

    def sign_in(self, password=PASSWORD):
        self.browser.open(f"{self.console}/sign-in")
        return self.browser.submit(name=self.name, password=password)

    def sign_in_through(self, provider, *, until=None):
        self.browser.open(f"{self.console}/sign-in")
        result = self.browser.click("Sign in with iam", until=until)
        is_at_provider = not isinstance(result, str) and result.url.startswith(provider.url)
        return provider.authenticate(self.browser, self.name, until=until) if is_at_provider else result

    def log_in(self, command=None):
        """Runs `mucuractl login`, and types its code into the browser, which must be signed in."""
        ca_file = ["--ca-file", self.ca_certificate] if self.ca_certificate else []
        with subprocess.Popen(
            command or [binary("mucuractl"), "login", self.console, *ca_file],
            env=environment_for(self.environment),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        ) as process:
            try:
                shown = b"".join(first_line(process, 60) for _ in range(3)).decode()
                self.browser.open(re.search(r"http\S+", shown)[0])
                self.browser.submit(code=shown.split()[-1].lower())
                assert "The computer is connected" in self.browser.text
                assert f"Signed in as {self.name}" in process.communicate(timeout=60)[0].decode()
            finally:
                process.kill()
        return self

    def attempt(self, *arguments, typed=""):
        command, environment = [binary("mucuractl"), *arguments], environment_for(self.environment)
        return subprocess.run(
            command, env=environment, input=typed, capture_output=True, text=True, timeout=60, check=False
        )

    def run(self, *arguments):
        done = self.attempt(*arguments)
        assert done.returncode == 0, f"mucuractl {' '.join(arguments)}: {done.stderr}"
        return done.stdout

    def json(self, *arguments):
        return json.loads(self.run(*arguments, "--json"))

    def credentials(self):
        """New temporary credentials, which do not come from the cache."""
        return self.json("credentials", "--lifetime", "1h")

    def s3(self):
        return client("s3", self.demo, self.credentials())
