"""Streams, consumers and buckets."""
