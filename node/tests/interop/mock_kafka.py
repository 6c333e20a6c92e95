"""librdkafka's mock cluster on loopback. confluent-kafka does not wrap its controls, so this calls the C library."""

from ctypes import CDLL, c_char_p, c_size_t, c_void_p

from confluent_kafka import cimpl

BROKERS = (1, 2, 3)

# Symbols are also looked up in the libraries that the extension links.
library = CDLL(cimpl.__file__)
library.rd_kafka_new.restype = c_void_p
library.rd_kafka_mock_cluster_new.restype = c_void_p
library.rd_kafka_mock_cluster_bootstraps.restype = c_char_p


class MockKafka:
    """Creates topics on first use, with four partitions. A partition keeps its last 5 MiB."""

    def __init__(self) -> None:
        self.owner = c_void_p(library.rd_kafka_new(0, None, None, c_size_t(0)))
        self.handle = c_void_p(library.rd_kafka_mock_cluster_new(self.owner, len(BROKERS)))
        self.brokers: str = library.rd_kafka_mock_cluster_bootstraps(self.handle).decode()

    def create_topic(self, name: str, partitions: int) -> None:
        assert library.rd_kafka_mock_topic_create(self.handle, name.encode(), partitions, len(BROKERS)) == 0

    def stop(self) -> None:
        for broker in BROKERS:
            assert library.rd_kafka_mock_broker_set_down(self.handle, broker) == 0

    def start(self) -> None:
        for broker in BROKERS:
            assert library.rd_kafka_mock_broker_set_up(self.handle, broker) == 0

    def close(self) -> None:
        library.rd_kafka_mock_cluster_destroy(self.handle)
        library.rd_kafka_destroy(self.owner)
