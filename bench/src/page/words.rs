//! What the page says around its tables.

pub(super) const TITLE: &str = "\
# Beside other brokers

One program measured all systems with the same loads on one machine. It also wrote this page, from `results.json`.
[README.md](README.md) explains how to run it.

";

pub(super) const SHORT: &str = "\
Each figure is a median. Its ratio to Ticketrail follows in brackets. The best broker is in bold, whatever it promises.

**Only RabbitMQ and NATS with `sync always` promise the same as Ticketrail: a confirmed message is on the disks of a majority.**
The program [counts the fsyncs](#fsyncs-as-strace-counts-them) of each system to check this.
";

pub(super) const FAIR: &str = "\
A ratio above 1 means more than Ticketrail. That is better for messages/s, and worse for CPU, time and memory.
Memory is the resident memory at the end of a load, not a peak.
";

pub(super) const FEATURES: &str = "\
Each figure is in messages/s. Its ratio to the simpler load on the same system follows in brackets.
";

pub(super) const FLOOR: &str = "\
Here each figure's ratio to the floor follows in brackets. The floor is the system \"gRPC and fsync alone\".
[FIGURES.md](FIGURES.md#bottlenecks) says what bounds each row.
";

pub(super) const CLIENTS: &str = "\
The clients are the usual Rust libraries of the systems. They run in one process on the same machine, and follow the advice of
their manuals:

- **All** keep many messages under way, and await confirms later. Their connections are spread over all nodes. Bodies are random
  bytes, so compression gains nothing.
- **Ticketrail**'s producers and small calls find the leader by themselves, and so do active consumers while the cluster is quiet.
  Producers are idempotent: a message that is sent again is stored once.
- **RabbitMQ**'s clients connect to the node that leads the queue, because that is faster. They acknowledge with `multiple`.
- **NATS**'s consumers pull in batches from one durable consumer.
- **Redis** gets pipelines of XADD, and of XACK with XREADGROUP. WAIT follows each batch; larger batches are no faster. Once a
  second the stream is trimmed to the oldest unacknowledged entry.
";

pub(super) const NOT_COMPARABLE: &str = "\
## What is not comparable, and why

- **One machine.** All nodes and the load share its cores and its disk. A node's fsync waits for those of its peers, and there
  is no network between them. So this page compares what the systems cost. It does not show how fast three machines are.
- **Confirms.** Ticketrail and RabbitMQ confirm after the fsyncs of a majority. NATS does so only with `sync_interval: always`;
  by default it assumes that not all nodes lose power together. Redis has no majority: `WAIT` is not part of a decision, and a
  failover may lose confirmed messages.
- **Acknowledgements.** Ticketrail, RabbitMQ and NATS replicate them like messages. No client here waits for that (RabbitMQ and
  NATS would need another call for it). Redis answers each one, and keeps acknowledged entries until they are trimmed.
- **Delivery before the confirm.** Redis delivers a message when it is on the primary's disk, before a replica has it. The
  others deliver a message when a majority has it.
- **1,000 messages a second**, one by one, are near the limit of a system that syncs for each of them on a slow disk. Its
  latency under that load is then mostly time spent waiting in line.
- **Duplicates.** Ticketrail's publishers are idempotent by default. Those of the others are not.
- **Memory.** Redis keeps all messages in memory by design. NATS, RabbitMQ and Ticketrail use the page cache, which is not
  counted.
- **Redis in the failover test.** It runs as one node, or as a primary with replicas but without Sentinel. No node takes over by
  itself.
- **Versions.** Redis is the version of this machine's Debian release, not the newest one.
- **Short runs.** Each load has new servers, and lasts seconds or a minute, not days. Compaction and long backlogs hardly affect the figures.
";
