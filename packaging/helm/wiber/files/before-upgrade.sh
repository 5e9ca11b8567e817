# The arguments are the pods after the upgrade. The last one restarts first.
for last; do :; done
if ! wiber cluster status; then
    if nc -z -w 5 "$FIRST_SURPLUS_HOST" 4222 2>/dev/null; then
        echo "Cannot lower \`replicas\`: the cluster has no quorum, or this Job cannot log in." \
            "Repair the cluster first, and change TLS or users in a separate upgrade." >&2
        exit 1
    fi
    # This is a first installation by Argo CD, or an upgrade that may repair the cluster.
    echo "No working cluster was found, so nothing was checked."
    exit 0
fi
wiber config check /etc/wiber/new/wiber.yaml || exit 1
wiber cluster shrink --yes --keep "$@" || exit 1
for _ in 1 2 3 4 5 6; do
    report=$(wiber upgrade check --first "$last" 2>&1) && echo "$report" && exit 0
    sleep 2
done
echo "$report" >&2
echo "A rolling restart could make topics unavailable now. If this upgrade is the repair," \
    "repeat it with --no-hooks, and do not lower \`replicas\` in it." >&2
exit 1
