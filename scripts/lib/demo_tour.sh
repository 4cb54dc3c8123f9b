# shellcheck shell=bash
# The steps of scripts/demo, on the host or in its virtual machine. Run it in the repository's root:
#   bash scripts/lib/demo_tour.sh PYTHON_IMAGE [--keep]
set -euo pipefail
source "$(dirname -- "$0")/common.sh"

python_image=$1 keep=${2:-} in_guest=${SHOAL_DEMO_GUEST:-}
data=/var/lib/shoal-local
rate=100 up_options=() load_pid='' is_kept='' is_mounted=''
[[ -z $in_guest ]] || rate=1 up_options=(--expose)
export AWAIT_PAUSE_MAX_MS=500

# These two let the steps below read as a user would type them.
shoal() { "$SHOAL_BIN" "$@"; }
sudo() (
    unset -f sudo
    as_root env KUBECONFIG="$KUBECONFIG" "${1/#shoal/$SHOAL_BIN}" "${@:2}"
)

# show COMMAND...: prints the command and its output. brief prints the output only if the command fails.
show() { say "${tone_dim}\$${tone_off} $*" && "$@" 2>&1 | sed 's/^./  &/'; }
brief() { say "${tone_dim}\$${tone_off} $*" && quietly "$work/log" "$@"; }
heading() { say && step "$@" && since_us=$(now_us); }
result() { say "${tone_good}  $1 after $(elapsed "$since_us") s.${tone_off}"; }

expect_language() {
    show curl -sS "localhost:8080/?text=${2// /+}" | tee "$work/response"
    grep -q "$1" "$work/response" || die "the model did not respond with $1"
}
requests_begin() {
    /usr/bin/python3 scripts/lib/requests.py "$rate" http://127.0.0.1:8080/ >"$work/load" &
    load_pid=$!
    await 60 grep '^SigCgt:.*[4-7c-f]...$' "/proc/$load_pid/status" # It has started once it catches SIGTERM.
    since_us=$(now_us)
}
requests_end() {
    kill "$load_pid" && wait "$load_pid"
    load_pid=''
    say "${tone_good}  $(tail -n 1 "$work/load").${1:+ $1}${tone_off}"
}
servers() { shoal get pods -l app=model -o wide | grep ' 1/1  *Running' | grep -o 'node-[0-9]'; }
has_healed() { [[ $(servers | grep -cv "$1") == 3 ]]; }

clean_up() {
    [[ -z $load_pid ]] || kill "$load_pid" || true
    if [[ -z $is_kept ]]; then
        heading "Remove the cluster"
        show sudo shoal local down --yes
        [[ -z $is_mounted ]] || { sudo umount "$data" && sudo rmdir "$data"; }
    fi
    rm -rf -- "$work"
}

[[ ! -e $data/cluster.json ]] || die "a local cluster already exists; to delete it, run: sudo $SHOAL_BIN local down"
work=$(mktemp -d)
if [[ -z $keep ]]; then # Leave the user's kubeconfig alone.
    unset SUDO_UID SUDO_GID
    KUBECONFIG=$work/kubeconfig
elif ((EUID == 0)) && [[ -n ${SUDO_UID:-} ]]; then
    HOME=$(getent passwd "$SUDO_UID" | cut -d: -f6)
fi
export KUBECONFIG=${KUBECONFIG:-$HOME/.kube/config}
unset SHOAL_SERVER
trap clean_up EXIT
trap 'exit 130' INT TERM HUP
if [[ ! -e $data && $(stat -f -c %T /var/lib) == overlay* ]]; then # In a container. overlayfs cannot be nested.
    sudo mount --mkdir -t tmpfs -o mode=711 shoal-local "$data"
    is_mounted=yes
fi

heading "Start three nodes. They are equal, and there is no control plane"
show sudo shoal local up --nodes 3 "${up_options[@]}"
result "Ready"

heading "Train a model that identifies languages, in a Kubernetes Job"
quietly "$work/log" shoal image load "$python_image"
brief shoal build -t model:1 --build-arg BASE=shoal.example/python:3 examples/model
brief shoal apply -f examples/model/train.yaml
brief shoal wait job/train --for condition=Complete --timeout 5m
show shoal logs job/train

heading "Serve it with three replicas behind an Ingress"
brief shoal apply -f examples/model/serve.yaml --wait
await 60 curl -sf localhost:8080 || die "the Ingress does not respond"
expect_language French "le chat dort sous la chaise"

heading "Teach it German, and update the servers under load"
brief shoal apply -f examples/model/retrain.yaml
brief shoal wait job/retrain --for condition=Complete --timeout 5m
requests_begin
brief shoal rollout restart deployment/model
brief shoal rollout status deployment/model
result "Updated"
requests_end
expect_language German "ich habe einen kleinen garten"

victim=$(servers | sort | tail -n 1)
heading "Power off $victim under the same load"
requests_begin
show sudo shoal local power-off "$victim"
await 300 has_healed "$victim" || die "the pods of $victim were not replaced"
result "Three replicas run on the other nodes"
requests_end "Requests that were in flight on $victim can fail."
show shoal gossip status | sed '/^  Protocol/,$c\  ...'
show sudo shoal local power-on "$victim"

[[ -n $keep ]] || exit 0
is_kept=yes
heading "The cluster is still running"
say "  Model:      http://localhost:8080/?text=hola+mundo"
say "  Dashboard:  $(shoal dashboard | grep -o 'https://.*#login=.*')"
say "              This link works once, within five minutes. Your browser will warn about the certificate."
if [[ -n $in_guest ]]; then
    say "  Press Ctrl-C to delete the virtual machine."
    sleep 86400
else
    say "  Explore:    $SHOAL_BIN status --context shoal-local"
    say "  Delete:     sudo $SHOAL_BIN local down"
fi
