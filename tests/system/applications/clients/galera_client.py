"""Inserts rows through the Service."""

import pymysql

from client import PASSWORD, TIMEOUT, Client


class Application(Client):
    connection: pymysql.Connection | None = None
    has_table = False

    def execute(self, statement: str, *values: str) -> list[str]:
        self.connection = self.connection or pymysql.connect(
            host="galera",
            user="shop",
            password=PASSWORD,
            database="shop",
            autocommit=True,
            connect_timeout=TIMEOUT,
            read_timeout=TIMEOUT,
        )
        try:
            with self.connection.cursor() as cursor:
                cursor.execute(statement, values)
                return [row[0] for row in cursor.fetchall()]
        except pymysql.Error:
            # As a pool does: the next connection may reach another server.
            self.connection = None
            raise

    def submit(self, item: str, seconds: int) -> None:
        if not self.has_table:
            self.execute("CREATE TABLE IF NOT EXISTS work (id INT AUTO_INCREMENT PRIMARY KEY, item TEXT)")
            self.has_table = True
        self.execute("INSERT INTO work (item) VALUES (%s)", item)

    def stored(self) -> list[str]:
        self.execute("SET wsrep_sync_wait = 1")
        return self.execute("SELECT item FROM work")
