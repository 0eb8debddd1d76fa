"""Reads and writes whole record batches, for programs that forward records without decoding."""

from pegel.batches.fetcher import Batch, BatchFetcher, Cursor, Fetched
from pegel.batches.producer import Appended, BatchProducer

__all__ = ["Appended", "Batch", "BatchFetcher", "BatchProducer", "Cursor", "Fetched"]
