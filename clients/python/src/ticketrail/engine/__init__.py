"""What `Worker`, `AsyncWorker` and `work` run on. Programs use none of it.

It never acknowledges a message before its handler has ended well. All of it runs in threads, so a blocked event loop
loses no lease.

* `supervisor`: starts and stops the consumers of one worker, and watches the clock. Start reading there.
* `consumer`: one queue's streams, one after the other. `outage` logs the time between them.
* `lookup`: asks for the queue's settings, and for the losses of a group, which `cuts` logs.
* `leases`: the messages that a consumer holds. `job` is one of them, and `prefetch` decides how many there are.
* `key_order`: the leases of a worker that holds several messages of one key.
* `runner`: calls the handlers, in `threads` or in `tasks`. `failures` logs what fails.
* `output_frames`: sends small results and tracebacks on the stream. `outputs` sends the others, and progress, in calls.
"""
