"""What programs made of generated stubs need each time; nobody has to use it.

    import ticketrail as tr

    tr.Cluster().publish("orders", b"two coffees")
    tr.work("orders", lambda delivery: print(delivery.message.body), threads=8)

All messages and constants of the protos have their names here, such as `tr.PublishItem` and `tr.SETTLE_KIND_ACK`.
"""

from pkgutil import extend_path

__path__ = extend_path(__path__, __name__)  # the stubs may have been made in another folder

from ticketrail.v1.cluster_service_pb2 import *
from ticketrail.v1.consumer_service_pb2 import *
from ticketrail.v1.dead_letter_service_pb2 import *
from ticketrail.v1.message_pb2 import *
from ticketrail.v1.message_service_pb2 import *
from ticketrail.v1.publisher_service_pb2 import *
from ticketrail.v1.queue_admin_service_pb2 import *
from ticketrail.v1.topology_service_pb2 import *

from ticketrail.cluster import Cluster, Repeat, batches, connect, key, reason
from ticketrail.worker import NotNow, Reject, work
