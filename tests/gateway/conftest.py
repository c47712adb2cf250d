import pytest


@pytest.fixture
async def gateway(tmp_path):
    from gateways import running_gateway

    async with running_gateway(tmp_path) as running:
        yield running
