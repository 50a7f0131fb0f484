"""ActiveMQ's own commands, and Debian's STOMP clients for Ruby and PHP."""

import re
from pathlib import Path

import jms
import pytest
from support.cluster import program as ticketrail
from support.programs import output

pytestmark = pytest.mark.slow
PAGE = Path(__file__).parents[3] / "docs/migrating/activemq.md"


def test_the_commands_of_the_page(cluster, program, tmp_path):
    script = "\n".join(re.findall(r"^\$ (.*)", PAGE.read_text(), re.MULTILINE))
    script = re.sub(r"6161([678])", lambda found: str(cluster.nodes[int(found[1]) - 6].openwire_port), script)
    start = f'ticketrail() {{ "{ticketrail()}" --endpoints {cluster.endpoints} "$@"; }}'
    assert "test message: 0" in output("bash", "-ec", f"{start}\n{script}", cwd=tmp_path)
    with cluster.client() as observer:
        assert observer.stats("orders").acknowledged == 100


@pytest.mark.parametrize("script", ["ruby with_stomp.rb", "php with_stomp.php"])
def test_a_worker_answers_a_jms_program(node, program, queue, name, script):
    (request := program.text("naïve", region="eu")).setJMSReplyTo(replies := program.session.createTemporaryQueue())
    program.producer.send(queue, request)
    output(*script.split(), node.host, str(node.stomp_port), f"/queue/{name}", cwd=Path(__file__).parent)
    assert jms.take(program.consumer(replies), 1) == ["naïve in eu"]
    assert program.drain(queue) == []
