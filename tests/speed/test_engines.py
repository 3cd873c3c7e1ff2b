"""An operator changes the engine of the metadata store with one setting and a restart."""

import json
import subprocess

from harness.fleet import Fleet


def engine_of(fleet):
    """The engine that `doctor` reports, which must be the only one that has a directory."""
    # `doctor` fails because the test's folder is in memory.
    (examined,) = json.loads(fleet.ctl().attempt("doctor", "--json").stdout)["nodes"]
    (finding,) = (each for each in examined["findings"] if each["subject"] == "metadata engine")
    (directory,) = (
        path.name for path in (fleet.machines[0].folder / "meta" / "state").iterdir() if path.is_dir()
    )
    engine = directory.partition("-")[0]
    assert finding["text"].startswith(engine)
    return engine


def test_a_node_changes_its_engine_and_back_without_losing_an_object(folder):
    with Fleet(folder, 1, 1) as fleet:
        fleet.found(1)
        node, bodies = fleet.machines[0], fleet.fill(20)
        assert engine_of(fleet) == "sled"
        for number, (end, engine) in enumerate(
            [(node.stop, "redb"), (node.stop, "redb"), (node.kill, "redb"), (node.kill, "sled")]
        ):
            end()
            node.environment["MUCURA_METADATA_ENGINE"] = engine
            node.start()
            fleet.assert_holds(bodies)
            assert engine_of(fleet) == engine
            bodies |= fleet.fill(5, f"after-{number}")

        node.stop()
        command = [node.program, "serve", "--config", node.folder / "mucura.toml", "--check-config"]
        environment = node.environment | {"MUCURA_METADATA_ENGINE": "lmdb"}
        done = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=60, check=False
        )
        assert done.returncode != 0
        assert '"lmdb" is neither sled nor redb' in done.stderr


def test_a_site_is_rebuilt_and_joined_in_the_chosen_engine(folder):
    def stores(machine):
        return [path.name for path in (machine.folder / "meta" / "state").iterdir() if path.is_dir()]

    with Fleet(folder, 2, 1) as fleet:
        del fleet.machines[0].environment["MUCURA_METADATA_ENGINE"]
        fleet.found(1)
        (first, second), bodies = fleet.machines, fleet.fill(20)
        fleet.ctl().run("metadata", "backup", str(folder / "backup"))
        first.lose_metadata()
        first.make_node("rebuild-metadata", "--kept", fleet.kept, "--engine=redb")
        assert stores(first) == ["redb-0"]
        first.start()
        fleet.assert_holds(bodies)

        # The choice must outlast the variable.
        second.environment["MUCURA_METADATA_ENGINE"] = "redb"
        fleet.prepare_join(second)
        del second.environment["MUCURA_METADATA_ENGINE"]
        second.start()
        assert stores(first) == stores(second) == ["redb-0"]


def test_the_nodes_of_a_test_site_mix_both_engines(shared_demo):
    stores = [next(shared_demo.path(node).glob("meta/state/*/db")).parent.name for node in range(3)]
    assert stores == ["redb-0", "sled-0", "redb-0"]
