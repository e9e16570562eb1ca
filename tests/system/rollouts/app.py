"""A web server without a graceful shutdown. MODE says what else is wrong with it."""
import asyncio, os, signal, time

mode, served = os.environ['MODE'], 0


def terminate(*_):
    if mode == 'saving':
        time.sleep(28)
        print('saved', flush=True)
    os._exit(0)


signal.signal(signal.SIGTERM, terminate)
time.sleep({'slow': 10, 'unready': 1e6}.get(mode, 0))
assert mode != 'crashing'


async def works():
    if mode == 'dependent':
        try:
            _, writer = await asyncio.wait_for(asyncio.open_connection(os.environ['DATABASE_SERVICE_HOST'], 8080), 1)
            writer.close()
        except (OSError, asyncio.TimeoutError):
            return False
    return mode != 'failing'


async def serve(reader, writer):
    global served
    try:
        while True:
            head = await reader.readuntil(b'\r\n\r\n')
            status, body = 200, str(served)
            if head.startswith(b'POST'):
                await reader.readexactly(1)
                await asyncio.sleep(3 if b'/report' in head else 0)
                status, body, served = 200 if await works() else 500, mode, served + 1
            writer.write(f'HTTP/1.1 {status} .\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())
    except (asyncio.IncompleteReadError, ConnectionError):
        writer.close()


async def main():
    await (await asyncio.start_server(serve, port=8080, backlog=1000)).serve_forever()


asyncio.run(main())
