import aiohttp
import pytest

pytestmark = pytest.mark.asyncio(loop_scope="session")
JOB = {"text": "Rivers flow downhill. " * 300, "strategy": "semantic"}


async def test_login_requires_password(client):
    assert (await client.post("/login", data={"password": "wrong"})).status == 401
    assert await (await client.post("/login", data={"password": "right"})).json() == {"token": "valid"}


async def test_api_requires_token(client):
    assert (await client.post("/api/preview", json=JOB, headers={"Authorization": "Bearer other"})).status == 401


@pytest.mark.parametrize("body", [[], {**JOB, "text": " "}, {**JOB, "strategy": "other"}])
async def test_invalid_job_is_rejected(client, body):
    assert (await client.post("/api/preview", json=body)).status == 422


@pytest.mark.parametrize(("content", "status"), [(b"words", 200), (b"", 422), (b"\xff", 422), (b"%PDF-1.7", 422)])
async def test_upload_accepts_only_readable_documents(client, content, status):
    assert (await client.post("/api/upload", data=content)).status == status


async def test_comparison_has_each_strategy(client):
    response = await client.post("/api/compare", json={"text": "x" * 600, "strategies": ["character", "hierarchical"]})
    assert {name: result["count"] for name, result in (await response.json()).items()} == {"character": 2, "hierarchical": 3}


async def test_stored_document_is_read_back(client):
    document = (await (await client.post("/api/documents", json=JOB)).json())["id"]
    assert await (await client.get(f"/api/documents/{document}")).json() == {"text": JOB["text"]}
    assert (await client.get(f"/api/documents/{document + 1}")).status == 404


async def test_websocket_reports_progress_ten_times(client):
    async with client.ws_connect("/api/progress") as socket:
        await socket.send_json(JOB)
        messages = [await socket.receive_json() for _ in range(10)]
    assert [message["percent"] for message in messages] == list(range(10, 101, 10))
    assert await (await client.get(f"/api/documents/{messages[-1]['id']}")).json() == {"text": JOB["text"]}


@pytest.mark.parametrize("switch", ["errors=1", "pool=1"])
async def test_failed_operation_is_counted(client, switch):
    async def failures():
        lines = (await (await client.get("/metrics")).text()).splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith('chunking_operations_total{status="failure"'))

    before = await failures()
    await client.put(f"/switches?{switch}")
    assert (await client.post("/api/preview", json=JOB)).status == 503
    assert await failures() == before + 1


async def test_switch_drops_websocket(client):
    await client.put("/switches?drops=1")
    async with client.ws_connect("/api/progress") as socket:
        await socket.send_json(JOB)
        assert (await socket.receive()).type != aiohttp.WSMsgType.TEXT


async def test_unknown_switch_is_rejected(client):
    assert (await client.put("/switches?other=1")).status == 422


async def test_benchmark_returns_ten_samples(client):
    times = await (await client.post("/api/benchmark", json={"text": JOB["text"], "strategies": ["hybrid"]})).json()
    assert [sample["cpuSeconds"] > 0 < sample["referenceSeconds"] for sample in times["hybrid"]] == [True] * 10
