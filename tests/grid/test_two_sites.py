"""A job's output, written with nothing but a proxy, reaches its owner at the other site."""

from harness import programs
from harness.demo import binary
from harness.grid_pki import LIMITED, proxy
from harness.grid_site import GridSite
from harness.researcher import works
from harness.waiting import wait_for

ARRIVES_S = 90


def test_a_job_uploads_with_aws_cli_and_the_owner_reads_at_the_other_site(folder):
    with GridSite(folder) as lyon, GridSite(folder, lyon.pki, "beijing") as beijing:
        beijing.ctl.run("site", "accept", "--yes", lyon.ctl.json("site", "invite")["invitation"])
        lyon.support_juno("--admit", "/juno", "--replicate")
        pki, marie = lyon.pki, lyon.pki.ca.issue("/C=FR/O=Grid/CN=Marie Curie")
        own = proxy(marie, pki.attributes(marie, "/juno"))
        lyon.credentials(pki.save(own))

        of_job, worker = pki.save(proxy(own, language=LIMITED)), folder / "worker node"
        (worker / ".aws").mkdir(parents=True)
        (worker / "output.root").write_bytes(b"events" * 2_000_000)
        process = f"{binary('mucuractl')} credentials --proxy {of_job} --grid-url {lyon.url}"
        (worker / ".aws/config").write_text(
            f"[default]\nregion = us-east-1\ncredential_process = {process}\n"
        )
        upload = ["s3", "cp", str(worker / "output.root"), "s3://user-marie-curie/job-1/"]
        aws = [programs.beside_python("aws"), "--endpoint-url", lyon.s3_url]
        programs.run(*aws, *upload, environment=lyon.environment(worker))

        def read_at_beijing():
            return beijing.request("GET", "/user-marie-curie/job-1/output.root", cert=pki.save(marie)).content

        wait_for(lambda: read_at_beijing() == b"events" * 2_000_000, ARRIVES_S, "the output arrives")
        assert works(beijing.demo, lyon.credentials(of_job))
        # Beijing is not the home of the bucket, so it cannot make the deletion of a move conditional.
        at_beijing, bucket = {"cert": pki.save(marie)}, "/user-marie-curie"
        assert (
            beijing.status("MOVE", f"{bucket}/job-1", headers={"Destination": f"{bucket}/done"}, **at_beijing)
            == 201
        )
        wait_for(lambda: lyon.read(f"{bucket}/job-1/output.root") is None, ARRIVES_S, "the move arrives")
        assert wait_for(lambda: lyon.read(f"{bucket}/done/output.root"), ARRIVES_S, "its data arrives")
        assert [beijing.status("MKCOL", f"{bucket}/new", **at_beijing) for _ in range(2)] == [201, 405]
        address = ["user", "set-email", "marie-curie", "marie@example.org"]
        assert "lyon" in beijing.ctl.attempt(*address).stderr
        lyon.ctl.run(*address)
        wait_for(
            lambda: "marie@example.org" in beijing.ctl.run("user", "list"), ARRIVES_S, "the address arrives"
        )
        # Each site decides for itself which VOs it supports.
        of_member = lyon.credentials(pki.voms_proxy(pki.person(), "/juno", language=LIMITED))
        assert works(lyon.demo, of_member) and not works(beijing.demo, of_member)
