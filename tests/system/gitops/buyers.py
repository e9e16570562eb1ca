"""buyers.py SITE ADDRESS CA: buys over HTTPS until SIGTERM, without retries.

Prints each failure, and at the end 'SENT FAILED SLOWEST'. Appends the acknowledged orders to the file 'acknowledged'.
"""
import http.client, itertools, signal, socket, ssl, sys, threading, time

site, address, tls = sys.argv[1], sys.argv[2], ssl.create_default_context(cafile=sys.argv[3])
stop, orders, results = threading.Event(), itertools.count(int(time.time()) % 100000 * 10000), []


class Connection(http.client.HTTPConnection):
    def connect(self):
        self.sock = tls.wrap_socket(socket.create_connection((address, 443), self.timeout), server_hostname=site)


def buy(keeps_connection):
    connection = Connection(site, timeout=60)
    while not stop.wait(0.1):
        order, began, failure = next(orders), time.monotonic(), None
        try:
            connection.request('PUT', f'/orders/{order}')
            response = connection.getresponse()
            response.read()
            failure = None if response.status == 200 else response.status
        except (OSError, http.client.HTTPException) as error:
            failure = error
        results.append((order, failure, time.monotonic() - began))
        if failure:
            print(time.strftime('%T'), f'after {results[-1][2]:.1f} s:', repr(failure), flush=True)
        if failure or not keeps_connection:
            connection.close()


signal.signal(signal.SIGTERM, lambda *_: stop.set())
threads = [threading.Thread(target=buy, args=(keeps,)) for keeps in (True, True, False)]
for thread in threads:
    thread.start()
print('started', flush=True)
for thread in threads:
    thread.join()
with open('acknowledged', 'a') as file:
    file.writelines(f'{order}\n' for order, failure, _ in results if not failure)
print(len(results), sum(bool(failure) for _, failure, _ in results), f'{max(took for *_, took in results):.1f}')
