"""main.py APPLICATION run|stored|leader"""

import importlib
import itertools
import sys
import time

from client import NODE, Client, log, record


def run(client: Client) -> None:
    client.start()
    for number in itertools.count():
        seconds = client.duration(number)
        item = f"{int((time.time() + seconds) * 1000)}-{NODE}-{number}"
        try:
            client.submit(item, seconds)
        except Exception as error:
            record("failed", item)
            log(error)
        else:
            record("acknowledged", item)
        time.sleep(client.interval)


application = importlib.import_module(f"{sys.argv[1]}_client").Application()
match sys.argv[2]:
    case "run":
        run(application)
    case "stored":
        print("\n".join(application.stored()))
    case "leader":
        print(application.leader())
