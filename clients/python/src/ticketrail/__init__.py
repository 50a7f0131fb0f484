"""The client of Ticketrail, a replicated message broker.

    import ticketrail

    cluster = ticketrail.Cluster()
    cluster.create_queue("orders")
    cluster.publish("orders", {"cups": 2}, headers={"city": "Bern"})
    cluster.work("orders", lambda message: print(message.json()), threads=8).run()

Begin with `Cluster`, or `AsyncCluster` for asyncio. A handler gets a `ReceivedMessage`, and may raise `Reject` or
`NotNow`. A call that fails raises an `Error`. The package logs to the logger `ticketrail`, and never logs a body.

All messages and constants of the protos have their names here, too, such as `PublishItem` and `SETTLE_KIND_ACK`.
"""

import typing as _typing

from ticketrail import hints as _hints
from ticketrail.arguments import Seconds as Seconds
from ticketrail.async_cluster import AsyncCluster as AsyncCluster
from ticketrail.async_worker import AsyncWorker as AsyncWorker
from ticketrail.bodies import Body as Body
from ticketrail.bodies import Headers as Headers
from ticketrail.channel import connect as connect
from ticketrail.cluster import Cluster as Cluster
from ticketrail.encoding import Encoder as Encoder
from ticketrail.errors import AlreadyExists as AlreadyExists
from ticketrail.errors import Cancelled as Cancelled
from ticketrail.errors import Error as Error
from ticketrail.errors import InvalidArgument as InvalidArgument
from ticketrail.errors import InvalidCa as InvalidCa
from ticketrail.errors import InvalidLogin as InvalidLogin
from ticketrail.errors import LeaseLost as LeaseLost
from ticketrail.errors import NotAllowed as NotAllowed
from ticketrail.errors import NotFound as NotFound
from ticketrail.errors import NotLoggedIn as NotLoggedIn
from ticketrail.errors import OutOfRange as OutOfRange
from ticketrail.errors import ProducerFenced as ProducerFenced
from ticketrail.errors import QueueFull as QueueFull
from ticketrail.errors import TlsFailed as TlsFailed
from ticketrail.errors import TooManyDeduplicationIds as TooManyDeduplicationIds
from ticketrail.errors import TooManyKeys as TooManyKeys
from ticketrail.errors import TransactionRefused as TransactionRefused
from ticketrail.errors import Unavailable as Unavailable
from ticketrail.errors import Unroutable as Unroutable
from ticketrail.errors import reason as reason
from ticketrail.exclusive import ExclusiveQueue as ExclusiveQueue
from ticketrail.handlers import AsyncHandler as AsyncHandler
from ticketrail.handlers import Handler as Handler
from ticketrail.outputs import Result as Result
from ticketrail.producers import AsyncProducer as AsyncProducer
from ticketrail.producers import Producer as Producer
from ticketrail.publishing import Confirm as Confirm
from ticketrail.publishing import batches as batches
from ticketrail.received import AsyncReceivedMessage as AsyncReceivedMessage
from ticketrail.received import ReceivedMessage as ReceivedMessage
from ticketrail.retry import Repeat as Repeat
from ticketrail.statuses import Status as Status
from ticketrail.stored import StoredMessage as StoredMessage
from ticketrail.stored import key as key
from ticketrail.streams import Position as Position
from ticketrail.streams import StreamMessage as StreamMessage
from ticketrail.transactions import Outputs as Outputs
from ticketrail.transactions import to_exchange as to_exchange
from ticketrail.transactions import to_queue as to_queue
from ticketrail.v1.cluster_service_pb2 import *
from ticketrail.v1.consumer_service_pb2 import *
from ticketrail.v1.dead_letter_service_pb2 import *
from ticketrail.v1.message_pb2 import *
from ticketrail.v1.message_service_pb2 import *
from ticketrail.v1.publisher_service_pb2 import *
from ticketrail.v1.queue_admin_service_pb2 import *
from ticketrail.v1.schedule_service_pb2 import *
from ticketrail.v1.status_service_pb2 import *
from ticketrail.v1.stream_service_pb2 import *
from ticketrail.v1.topology_service_pb2 import *
from ticketrail.v1.transaction_service_pb2 import *
from ticketrail.v1.user_service_pb2 import *
from ticketrail.worker import NotNow as NotNow
from ticketrail.worker import Reject as Reject
from ticketrail.worker import Worker as Worker
from ticketrail.worker import work as work

if not _typing.TYPE_CHECKING:  # else a type checker would accept any name

    def __getattr__(name):
        if name == "__version__":
            from importlib.metadata import version  # slow to import, and seldom needed

            return version("ticketrail")
        raise _hints.no_attribute("module `ticketrail`", name, globals())
