"""A web server without a graceful shutdown. MODE says what else is wrong with it."""
import asyncio, os, signal, time

mode, served = os.environ['MODE'], 0
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
time.sleep({'slow': 10, 'unready': 1e6}.get(mode, 0))
assert mode != 'crashing'


async def serve(reader, writer):
    global served
    try:
        while True:
            head = await reader.readuntil(b'\r\n\r\n')
            status, body = 200, str(served)
            if head.startswith(b'POST'):
                await reader.readexactly(1)
                await asyncio.sleep(3 if b'/report' in head else 0)
                status, body, served = 500 if mode == 'failing' else 200, mode, served + 1
            writer.write(f'HTTP/1.1 {status} .\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())
    except (asyncio.IncompleteReadError, ConnectionError):
        writer.close()


async def main():
    await (await asyncio.start_server(serve, port=8080, backlog=1000)).serve_forever()


asyncio.run(main())
