"""Local transactions, with Qpid Proton."""

import pytest
from proton import Message
from proton.handlers import MessagingHandler, TransactionHandler
from proton.reactor import Container
from support import objects


class Mover(MessagingHandler, TransactionHandler):
    """Moves one message in a transaction."""

    def __init__(self, address, queue, end, result):
        super().__init__(prefetch=0, auto_accept=False)
        self.result = result
        self.address, self.queue, self.end, self.outcome = address, queue, end, None

    def on_start(self, event):
        self.connection = event.container.connect(self.address, reconnect=False)
        self.receiver = event.container.create_receiver(self.connection, self.queue)
        self.sender = event.container.create_sender(self.connection, f"{self.queue}.done")
        event.container.declare_transaction(self.connection, handler=self)

    def on_transaction_declared(self, event):
        self.transaction = event.transaction
        self.receiver.flow(1)

    def on_message(self, event):
        self.transaction.accept(event.delivery)
        self.transaction.send(self.sender, Message(self.result))
        getattr(self.transaction, self.end)()

    def on_transaction_committed(self, _):
        self.finish("committed")

    def on_transaction_aborted(self, _):
        self.finish("aborted")

    def on_transaction_commit_failed(self, _):
        self.finish("failed")

    def finish(self, outcome):
        self.outcome = outcome
        self.connection.close()


@pytest.mark.parametrize(
    "end, room, size, outcome, left",
    [
        ("commit", 2, 1, "committed", [0, 2]),
        ("abort", 2, 1, "aborted", [1, 1]),
        ("commit", 1, 1, "failed", [1, 1]),
        ("commit", 2, 3 << 20, "failed", [1, 1]),
    ],
)
def test_a_transaction_settles_and_sends_all_or_nothing(cluster, node, name, end, room, size, outcome, left):
    queues = name, f"{name}.done"
    for queue in queues:
        cluster.cli("queue", "create", queue, f"--max-messages={room}")
        cluster.cli("publish", queue, "one")
    mover = Mover(f"{node.host}:{node.port}", name, end, "x" * size)
    Container(mover).run()
    assert (mover.outcome, [len(objects(cluster.cli, "queue", "peek", queue)) for queue in queues]) == (outcome, left)
