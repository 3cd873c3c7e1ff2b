"""The home site verifies the chunks and trailers of a forwarded upload."""

from contextlib import closing

import pytest

from clients.test_streaming_bodies import BODY, CHUNKS, MODES, trailer_for
from cluster.test_sites import BUCKET, arrives, client, user_of
from harness.errors import assert_refused
from harness.raw import SIGNED_CHUNKS, UNSIGNED_TRAILER, RawS3


@pytest.fixture(scope="module")
def there(linked_demos):
    lyon, beijing = linked_demos
    keys = user_of(lyon)
    client(lyon, keys).create_bucket(Bucket=BUCKET)
    lyon.ctl().run("bucket", "replicate", BUCKET, "--to", "beijing")
    arrives("the other site lists the bucket", lambda: client(beijing, keys).list_objects_v2(Bucket=BUCKET))
    with closing(RawS3(beijing.endpoints[0], keys, beijing.site().region)) as raw:
        yield raw


@pytest.mark.parametrize("mode", MODES)
def test_a_chunked_body_arrives_whole(there, mode):
    assert there.put_chunked(BUCKET, mode, CHUNKS, mode, trailer_for(mode), if_absent=True).status == 200
    assert there.get(BUCKET, mode).body == BODY


def test_a_wrong_signature_or_checksum_stores_nothing(there):
    forged = there.put_chunked(BUCKET, "wrong", CHUNKS, SIGNED_CHUNKS, spoil_chunk=1, if_absent=True)
    assert_refused(forged, 403, "SignatureDoesNotMatch")
    trailer = trailer_for(UNSIGNED_TRAILER, b"other")
    damaged = there.put_chunked(BUCKET, "wrong", CHUNKS, UNSIGNED_TRAILER, trailer, if_absent=True)
    assert_refused(damaged, 400, "BadDigest")
    assert there.get(BUCKET, "wrong").status == 404
