"""A broadcast: each queue of the exchange gets a copy: python broadcast.py"""

from ticketrail.v1 import message_pb2 as messages
from ticketrail.v1 import publisher_service_pb2 as publishing
from ticketrail.v1 import publisher_service_pb2_grpc as publishing_grpc
from ticketrail.v1 import topology_service_pb2 as topology
from ticketrail.v1 import topology_service_pb2_grpc as topology_grpc

from connect import connect
from take import take

QUEUES = ["cache", "search", "newsletter"]

channel = connect()
declare = topology_grpc.TopologyServiceStub(channel)
fanout = topology.ExchangeSettings(type=topology.EXCHANGE_TYPE_FANOUT)
declare.CreateExchange(topology.CreateExchangeRequest(name="prices", settings=fanout), timeout=30)
for queue in QUEUES:
    declare.CreateQueue(topology.CreateQueueRequest(name=queue), timeout=30)
    binding = topology.Binding(exchange="prices", queue=queue)
    declare.CreateBinding(topology.CreateBindingRequest(binding=binding), timeout=30)

item = publishing.PublishItem(
    exchange="prices", mandatory=True, message=messages.Message(body=b"coffee is 3")
)
publishing_grpc.PublisherServiceStub(channel).Publish(publishing.PublishRequest(items=[item]), timeout=30)

for queue in QUEUES:
    take(channel, queue)
