"""mosquitto's clients."""

import pytest
from support.programs import output


@pytest.mark.parametrize("version", ["mqttv31", "mqttv311"])
@pytest.mark.parametrize("qos", ["1", "2"])
def test_they_publish_and_subscribe(port, name, version, qos):
    options = ("-h", "127.0.0.1", "-p", str(port), "-V", version, "-q", qos)
    output("mosquitto_pub", *options, "-r", "-t", f"{name}/kitchen/temperature", "-m", "21.5")
    printed = output("mosquitto_sub", *options, "-t", f"{name}/+/temperature", "-v", "-C", "1", "-W", "30")
    assert printed == f"{name}/kitchen/temperature 21.5\n"
