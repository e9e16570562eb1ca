"""clients.py SERVICE INGRESS RATE: sends POSTs until SIGTERM. Prints each failure, and at the end 'SENT FAILED'."""
import asyncio, signal, sys

service, ingress, rate = sys.argv[1], sys.argv[2], int(sys.argv[3])
stop, sent, failed = asyncio.Event(), 0, 0


async def post(address, path, connection):
    reader, writer = connection or await asyncio.open_connection(*address.split(':'))
    writer.write(f'POST {path} HTTP/1.1\r\nHost: web\r\nContent-Length: 1\r\n\r\n.'.encode())
    head = (await reader.readuntil(b'\r\n\r\n')).lower()
    if not head.startswith(b'http/1.1 200'):
        writer.close()
        raise ValueError(head[:12])
    await reader.readexactly(int(head.split(b'content-length:')[1].split()[0]))
    return reader, writer


async def client(address, path, interval):
    global sent, failed
    connection = None
    while not stop.is_set():
        pause = asyncio.create_task(asyncio.sleep(interval))
        sent += 1
        try:
            connection = await asyncio.wait_for(post(address, path, connection), 15)
        except (OSError, EOFError, ValueError, asyncio.TimeoutError) as error:
            failed, connection = failed + 1, None
            print(address, path, repr(error), flush=True)
        # A Service cannot move an open connection to another pod.
        if connection and address == service:
            connection = connection[1].close()
        await pause


async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    print('started', flush=True)
    quick = [client(address, '/', 16 / rate) for address in (service, ingress) for _ in range(8)]
    await asyncio.gather(*quick, client(service, '/report', 0.1), client(ingress, '/report', 0.1))
    print(sent, failed)


asyncio.run(main())
