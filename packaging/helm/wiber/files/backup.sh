# The arguments are more options for `wiber backup`.
set -eu
name=$(date -u +%Y-%m-%dT%H%M%SZ)
# A pod that has lost its volume or its quorum accepts connections, but cannot serve a backup.
for server in $(echo "$WIBER_SERVER" | tr , ' '); do
    if wiber cluster ready --server "$server"; then
        export WIBER_SERVER="$server"
        break
    fi
done
case $DESTINATION in
    s3://*) exec wiber backup --all --all-accounts --to "${DESTINATION%/}/$name" "$@" ;;
esac

# Only a complete backup has a time as its name, so a directory is renamed before it is deleted.
# The backup of another Job that is still running then fails, and does not end with missing files.
discard() {
    trash=$(mktemp -u "$DESTINATION/partial-XXXXXX")
    mv -T "$1" "$trash"
    rm -rf "$trash"
}
mkdir -p "$DESTINATION"
cd "$DESTINATION"
for left in partial-*; do
    if [ -e "$left" ]; then discard "$left"; fi
done
partial=$(mktemp -d "$DESTINATION/partial-XXXXXX")
trap 'rm -rf "$partial"' EXIT
wiber backup --all --all-accounts --to "$partial" "$@"
mv -T "$partial" "$name"
sync -f .
echo "The backup is complete: $DESTINATION/$name"
for old in $(printf '%s\n' ????-??-??T??????Z | grep -vx "$name" | sort -r | tail -n +"$KEEP"); do
    discard "$old"
    echo "Deleted the old backup $old."
done
