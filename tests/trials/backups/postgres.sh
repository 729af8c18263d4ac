#!/bin/sh
# In a pod: PostgreSQL with $1 accounts, and four clients that transfer between them.
set -eu
export PGDATA=/data/db PGHOST=/tmp PGUSER=postgres
initdb --username=postgres --locale=C --data-checksums --wal-segsize=1 --no-sync
# The log is recycled soon after a checkpoint, as it is on a busy server during a long copy.
printf '%s\n' "unix_socket_directories = '/tmp'" 'min_wal_size = 2MB' 'wal_level = minimal' 'max_wal_senders = 0' \
    'log_checkpoints = off' >>"$PGDATA/postgresql.conf"
postgres &
until psql --command='' 2>/dev/null; do sleep 0.2; done
psql --set=ON_ERROR_STOP=1 <<END
-- They would be most of each backup.
UPDATE pg_database SET datistemplate = false;
DROP DATABASE template0;
DROP DATABASE template1;
CREATE TABLE accounts AS
    SELECT id, 0::bigint AS balance, 0::bigint AS moves, repeat('x', 400) AS filler FROM generate_series(1, $1) AS id;
ALTER TABLE accounts ADD PRIMARY KEY (id);
VACUUM ANALYZE accounts;
CHECKPOINT;
END
# The lower id comes first, so that clients cannot deadlock.
cat >/tmp/transfer <<END
\set from random(1, $1 / 2)
\set to random($1 / 2 + 1, $1)
\set amount random(-1000, 1000)
BEGIN;
UPDATE accounts SET balance = balance - :amount, moves = moves + 1 WHERE id = :from;
UPDATE accounts SET balance = balance + :amount, moves = moves + 1 WHERE id = :to;
COMMIT;
END
echo 'CHECKPOINT;' >/tmp/checkpoint
echo loaded
exec pgbench --no-vacuum --client=4 --rate=200 --time=86400 --file=/tmp/transfer@99 --file=/tmp/checkpoint@1
