unset CORACLE_DATA_DIR
start 'ready to serve' 'coracle store --data-dir my-store'
coracle ctl put first kept
coracle ctl put a kept
coracle ctl put b second-value
coracle ctl put c lost
# After a crash and without sled, the log has the only copy of each write.
# shellcheck disable=SC2154 # steps.sh sets it.
kill -9 "${servers[0]}"
stop
rm -r my-store/member/coracle/sled
sed -i s/second-value/SECOND-VALUE/ my-store/member/coracle/wal/*
rejected 'coracle salvage' 'coracle store --data-dir my-store' true
replace DIR 'my-store --force'
run 'coracle salvage'
printed 'all up to revision 3, with 2 keys'
start 'ready to serve' 'coracle store --data-dir my-store'
prints kept 'coracle ctl get a'
[ -z "$(coracle ctl get c)" ] || fail 'a write from after the damage is there'
