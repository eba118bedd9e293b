"""The app behind the gateway in the lab tests, and a WebSocket client for it.

    echo.py http | websocket | grpc    serve that protocol on port 8080
    echo.py client URL                 send each line of stdin over one WebSocket and print the response

The servers exit immediately on SIGTERM, so a request that has not drained by then fails.
"""

import asyncio
import os
import signal
import sys
from collections.abc import Iterator
from contextlib import closing

PORT = 8080


def serve_http() -> None:
    """Respond with the request's body after `?ms=N` milliseconds, and name the instance's node in a header."""
    from aiohttp import web

    async def echo(request: web.Request) -> web.Response:
        body = await request.read()
        await asyncio.sleep(int(request.query.get("ms", "0")) / 1000)
        return web.Response(body=body, headers={"X-Node": os.environ["HOST"]})

    app = web.Application()
    app.router.add_route("*", "/", echo)
    web.run_app(app, port=PORT, handle_signals=False, access_log=None)


async def serve_websocket() -> None:
    """Return every message. wsproto parses one frame at a time, so results do not depend on how packets arrive."""
    from wsproto import ConnectionType, WSConnection, events
    from wsproto.extensions import PerMessageDeflate

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connection = WSConnection(ConnectionType.SERVER)
        while data := await reader.read(1 << 16):
            connection.receive_data(data)
            for event in connection.events():
                if isinstance(event, events.Request):
                    writer.write(connection.send(events.AcceptConnection(extensions=[PerMessageDeflate()])))
                elif isinstance(event, events.Message):
                    writer.write(connection.send(event))
                elif isinstance(event, events.Ping):
                    writer.write(connection.send(event.response()))
                elif isinstance(event, events.CloseConnection):
                    writer.write(connection.send(event.response()))
                    # Closing with unread data would reset the connection and could discard the last frames.
                    writer.write_eof()
                    await reader.read()
                    return

    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            await echo(reader, writer)

    server = await asyncio.start_server(handle, "0.0.0.0", PORT)
    await server.serve_forever()


def serve_grpc() -> None:
    """Implement echo.proto. Both directions have the same message type, so messages need no decoding."""
    from concurrent.futures import ThreadPoolExecutor

    import grpc

    def chat(messages: Iterator[bytes], context: grpc.ServicerContext) -> Iterator[bytes]:
        count = 0
        for message in messages:
            count += 1
            yield message
        context.set_trailing_metadata((("messages", str(count)),))

    server = grpc.server(ThreadPoolExecutor(4))
    methods = {"Chat": grpc.stream_stream_rpc_method_handler(chat)}
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("Echo", methods)])
    server.add_insecure_port(f"0.0.0.0:{PORT}")
    server.start()
    server.wait_for_termination()


def run_client(url: str) -> None:
    """Exit with an error if the connection breaks. It is never reopened."""
    from websockets.sync.client import connect

    with connect(url, proxy=None, open_timeout=30, ping_interval=None) as connection:
        for line in sys.stdin:
            connection.send(line.strip())
            print(connection.recv(timeout=30), flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    match sys.argv[1:]:
        case ["http"]:
            serve_http()
        case ["websocket"]:
            asyncio.run(serve_websocket())
        case ["grpc"]:
            serve_grpc()
        case ["client", url]:
            run_client(url)
        case _:
            sys.exit(__doc__)
