"""Accounts at two sites: through a partition, and after a rollback."""

from contextlib import closing

import pytest

from cluster.test_set_back import copy_disks, set_back
from cluster.test_sites import link
from harness.identity_provider import IdentityProvider
from harness.researcher import Researcher, client, session_of, works
from harness.stage import Stage
from harness.waiting import wait_for

ARRIVES_S = 90


def test_both_sites_sign_people_in_during_a_partition_and_revocations_hold_afterwards(folder):
    with closing(Stage(folder)) as stage, IdentityProvider(*stage.demos) as provider:
        lyon, beijing = stage.demos
        for demo in stage.demos:
            provider.register(demo, "--admit-all", "--replicate")
        marie = Researcher(lyon, folder, "marie")
        marie.sign_in_through(provider)
        marie.log_in()
        ada = Researcher.invited(lyon, folder, "ada", "--replicate")
        lost_key, token = marie.json("account", "create-key", "laptop"), marie.credentials()
        last = ada.json("account", "create-key", "last")
        wait_for(
            lambda: works(beijing, last) and works(beijing, token),
            ARRIVES_S,
            "a token of lyon works at beijing",
        )
        wait_for(
            lambda: client("s3", beijing, last).head_bucket(Bucket=ada.bucket),
            ARRIVES_S,
            "the bucket arrives",
        )

        with stage.cut():
            marie_there, ada_there = (
                Researcher(beijing, folder, "marie"),
                Researcher(beijing, folder, ada.name),
            )
            marie_there.sign_in_through(provider)
            ada_there.sign_in()
            for person in (marie_there, ada_there):
                person.log_in().s3().put_object(Bucket=person.bucket, Key="during", Body=b"x")
            new_key = marie_there.json("account", "create-key", "made in beijing")
            marie_there.run("account", "delete-key", lost_key["access_key"])
            ada.run("account", "revoke-all", "--yes")
            assert not works(beijing, lost_key) and not works(lyon, last)
            # Each site goes on issuing from what the other has revoked.
            meanwhile = [
                session_of(lyon, lost_key),
                session_of(beijing, last),
                ada_there.json("account", "create-key", "k"),
            ]
            assert works(lyon, meanwhile[0]) and works(beijing, meanwhile[1])

        def have_settled():
            revoked = [lost_key, last, *meanwhile]
            return all(
                works(demo, new_key) and not any(works(demo, keys) for keys in revoked)
                for demo in stage.demos
            )

        wait_for(have_settled, ARRIVES_S, "the revocations hold at both sites", 1)
        assert works(beijing, token)

        assert "home site lyon" in beijing.ctl().attempt("user", "suspend", "marie").stderr
        beijing.ctl().run("user", "ban", "marie")
        assert not works(beijing, new_key)
        key = lyon.ctl().json("key", "create", ada.name, "--lifetime", "1d")
        wait_for(lambda: works(beijing, key), ARRIVES_S, "a key from after the revocation works")
        assert works(lyon, new_key)
        lyon.ctl().run("user", "suspend", ada.name)
        wait_for(lambda: not works(beijing, key), ARRIVES_S, "the suspension arrives")


@pytest.mark.full
def test_a_site_that_was_rolled_back_gets_its_revocations_and_accounts_back(new_demo, folder):
    lyon, beijing = (new_demo(nodes=1, options=["--name", name]) for name in ("lyon", "beijing"))
    link(lyon, beijing)
    ada = Researcher.invited(lyon, folder, "ada")
    revoked = ada.json("account", "create-key", "stolen")
    wait_for(lambda: works(beijing, revoked), ARRIVES_S, "the key arrives")
    yesterday = copy_disks(lyon)
    ada.run("account", "delete-key", revoked["access_key"])
    bob = Researcher.invited(lyon, folder, "bob")
    of_bob = bob.json("account", "create-key", "k")
    wait_for(lambda: works(beijing, of_bob) and not works(beijing, revoked), ARRIVES_S, "the changes arrive")
    set_back(lyon, yesterday)
    wait_for(lambda: works(lyon, of_bob) and not works(lyon, revoked), ARRIVES_S, "lyon has recovered")
    assert bob.sign_in().status_code == 200 and not works(beijing, revoked)
    later = ada.json("account", "create-key", "later")
    wait_for(lambda: works(beijing, later), ARRIVES_S, "new entries arrive again")
