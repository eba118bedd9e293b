"""Checks that the Python Marathon client can authenticate with a token, also in place of a password.

usage: marathon_user.py URL TOKEN IMAGE

The token must have the deployer role on /pay. Exits with a traceback at the first failure.
"""

import sys
import time

from marathon import MarathonClient, MarathonHttpError
from marathon.models import MarathonApp
from marathon.models.container import MarathonContainer, MarathonContainerPortMapping, MarathonDockerContainer


def rejected(status, call):
    try:
        call()
    except MarathonHttpError as error:
        assert error.status_code == status, error
    else:
        raise AssertionError(f"not rejected with {status}")


def main(url, token, image):
    container = MarathonContainer(
        type="DOCKER", docker=MarathonDockerContainer(image=image),
        port_mappings=[MarathonContainerPortMapping(container_port=8080, host_port=0, name="http")],
    )
    app = dict(cpus=0.1, mem=32, instances=1, container=container, networks=[{"mode": "container/bridge"}])
    for n, client in enumerate([
        MarathonClient(url, username="ci", password=token, timeout=20),
        MarathonClient(url, auth_token=token, timeout=20),
    ]):
        assert client.list_apps() == [], "apps outside the scope are hidden"
        name = f"/pay/web-{n}"
        assert client.create_app(name, MarathonApp(**app)).id == name
        end = time.monotonic() + 60
        while client.get_app(name).tasks_running != 1:
            assert time.monotonic() < end, client.get_app(name)
            time.sleep(0.1)
        rejected(403, lambda: client.create_app("/other/new", MarathonApp(**app)))
        rejected(404, lambda: client.get_app("/other/web"))
        client.delete_app(name, force=True)
        while client.list_apps() or client.list_deployments():
            assert time.monotonic() < end, client.list_apps()
            time.sleep(0.1)
    rejected(401, MarathonClient(url, timeout=20).list_apps)
    rejected(401, MarathonClient(url, username="ci", password="wrong", timeout=20).list_apps)


if __name__ == "__main__":
    main(*sys.argv[1:])
