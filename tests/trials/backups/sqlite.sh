#!/bin/sh
# In a pod: SQLite with $1 accounts in the journal mode $2, and one client that transfers between them.
set -eu
mkdir /data/db
cd /data/db
sqlite3 -bail accounts.db <<END
PRAGMA journal_mode = $2;
CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance, moves, filler);
INSERT INTO accounts SELECT value, 0, 0, printf('%.400c', 'x') FROM generate_series(1, $1);
END
any="(SELECT 1 + abs(random() % $1))"
transfer="UPDATE accounts SET balance = balance - 7, moves = moves + 1 WHERE id = $any;
    UPDATE accounts SET balance = balance + 7, moves = moves + 1 WHERE id = $any;"
echo loaded
while echo "BEGIN; $transfer $transfer $transfer $transfer COMMIT;"; do usleep 10000; done |
    sqlite3 -bail -cmd 'PRAGMA wal_autocheckpoint = 100' accounts.db
