#!/bin/sh
# The mail application as a shell script. Run it with: wiber work mail -- examples/jobs/send-mail.sh
set -eu

to=$(sed 's/.*"to": *"\([^"]*\)".*/\1/')
case $to in
*@*) ;;
*)
    echo "Invalid address: $to" >&2
    exit 65 # A retry cannot help, so the job is dead at once.
    ;;
esac
sleep 1 # This stands for the real work, which must be safe to repeat.
echo "Mailed $to"
