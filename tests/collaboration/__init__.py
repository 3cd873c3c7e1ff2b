"""A random test of the whole product. docs/developers/collaboration-test.md describes it."""
