#!/bin/sh
# The guest of tests/release/power-cut: power-cut.sh ROUND OPERATION FILESYSTEM. Agents a and b each have a network namespace
# and a disk, so that a sync of one does not cover the other. The script checks every promise of earlier rounds
# (/promises), then prints new ones as lines that start with "promise" until the host cuts the power.
set -u
export NO_COLOR=1
round=$1 operation=$2 filesystem=$3

say() { echo "[$(cut -d' ' -f1 /proc/uptime)] $*"; }
fail() {
    say "FAILED: $*"
    on a status
    on a volume list
    for node in a b; do echo "--- $node" && tail -n 15 "/run/$node.log"; done
    exit 1
}
# soon WHAT COMMAND...
soon() {
    what=$1 deadline=$(($(cut -d. -f1 /proc/uptime) + 120))
    shift
    until "$@" >/run/output 2>&1; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt "$deadline" ] || fail "not within 120 s: $what: $(cat /run/output)"
        sleep 0.5
    done
}
on() { (export SHOAL_SERVER="unix:/run/$1/shoal.sock" && shift && exec shoal "$@"); }
inside() { (pid=$(cat "/run/$1.pid") && shift && exec nsenter -n -t "$pid" "$@"); }
# promised KIND: the remaining words of those promises.
promised() { sed -n "s/^promise $1 //p" /promises; }

# boot_node NAME DISK ADDRESS: starts the node with its network still disconnected.
boot_node() {
    mkdir "/var/lib/$1"
    # Nothing reaches the disk unless a program asks for it.
    mount -t ext4 -o commit=3600,noauto_da_alloc "$2" "/var/lib/$1" || fail "cannot mount $2"
    unshare -n sh -c "echo \$\$ >/run/$1.pid; exec sleep 100000" &
    until [ -s "/run/$1.pid" ]; do sleep 0.1; done
    /opt/ip link add "port-$1" type veth peer name eth0 netns "$(cat "/run/$1.pid")"
    printf '%s\n' "address add $3/24 dev eth0" 'link set lo up' 'link set eth0 up' 'route add default via 10.1.0.1' |
        inside "$1" /opt/ip -batch -
}
plug_in() {
    printf '%s\n' 'link add switch type bridge' 'link set switch up' 'link set port-a master switch up' \
        'link set port-b master switch up' | /opt/ip -batch -
}
start_agent() {
    node=$1
    shift
    inside "$node" shoal agent --name "$node" --data-dir "/var/lib/$node/shoal" --run-dir "/run/$node" \
        --cgroup-parent "shoal-$node" "$@" >"/run/$node.log" 2>&1 &
}
both_ready() { [ "$(on "$1" get nodes --no-headers | grep -c ' Ready ')" = 2 ]; }
claim_field() { on a get pvc "$1" -o "jsonpath=$2"; }
succeeded() { [ "$(on a get pod "$1" -o 'jsonpath={.status.phase}')" = Succeeded ]; }

# visit CLAIM SCRIPT: runs the script in a pod that mounts the claim, and sets $checksum to that of the volume afterwards.
visit() {
    visits=$((${visits:-0} + 1))
    pod=visit-$round-$visits
    on a apply -f - >/dev/null <<YAML || fail "cannot create pod $pod"
apiVersion: v1
kind: Pod
metadata: {name: $pod}
spec:
  restartPolicy: Never
  volumes: [{name: data, persistentVolumeClaim: {claimName: $1}}]
  containers:
    - name: main
      image: shoal.example/busybox:1
      workingDir: /data
      command: [sh, -ec, '$2; { find . | sort; find . -type f | sort | xargs -r cat; } | md5sum | cut -c1-32']
      volumeMounts: [{name: data, mountPath: /data}]
YAML
    soon "a pod reads the claim $1" succeeded "$pod"
    checksum=$(on a logs "$pod")
    on a delete pod "$pod" >/dev/null 2>&1 || fail "cannot delete pod $pod"
}

# create_claim NAME CLASS
create_claim() {
    echo "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $1},
           spec: {storageClassName: $2, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}}" | on a apply -f -
}
# data_of CLAIM: the path of its data on the node.
data_of() { echo "/var/lib/$(claim_field "$1" '{.status.shoal.node}')/shoal/volumes/$(claim_field "$1" '{.spec.volumeName}')/data"; }
has_filesystem() { [ "$(stat -f -c %t "$(data_of "$1")/")" = 9123683e ]; }

create_cluster() {
    plug_in
    start_agent a
    soon "agent a responds" on a status
    (umask 077 && shoal token --data-dir /var/lib/a/shoal >/run/token)
    start_agent b --join 10.1.0.11 --token-file /run/token
    soon "b joins" both_ready b
    for node in a b; do on "$node" image load /images/busybox-1.tar >/dev/null 2>&1 || fail "cannot load the image"; done
    on a apply -f - <<YAML
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: tested}, provisioner: disk.shoal.dev,
 volumeBindingMode: WaitForFirstConsumer, parameters: {shoal.dev/filesystem: $filesystem}}
YAML
    create_claim data tested
    create_claim rows tested
}

# Shows that the power cut was real: what was written last without a sync is gone.
check_control() {
    promised unsynced | grep -qx "$((round - 1))" || return 0
    for node in a b; do
        [ ! -s "/var/lib/$node/unsynced-$((round - 1))" ] || fail "unsynced data survived on $node, so this test proves nothing"
    done
    say "ok: unsynced data is gone"
}

# The nodes are still apart, so each must have on its own disk what it acknowledged.
check_objects() {
    for node in a b; do
        soon "agent $node responds" on "$node" get configmaps -o name
        lost=$(promised "object $node" | sed 's|^|configmap/|' | grep -vxFf /run/output)
        [ -s /run/output ] || lost=$(promised "object $node")
        [ -z "$lost" ] || fail "$node lost acknowledged objects: $lost"
    done
    say "ok: $(promised object | wc -l) acknowledged objects are there"
}

check_volumes() {
    move=$(grep -E '^promise (moving|moved) ' /promises | tail -n 1)
    case $move in
    # docs/how-to/volumes.md: the same command resumes a move that was interrupted.
    *moving*) soon "the move resumes" on a volume move data "${move##* }" && echo "promise moved ${move##* }" ;;
    *moved*) [ "$(claim_field data '{.status.shoal.node}')" = "${move##* }" ] || fail "a completed move was undone" ;;
    esac
    visit data true
    [ "$checksum" = "$(promised data | tail -n 1)" ] || fail "the volume lost data"
    say "ok: the volume is complete"
    lost=$(promised row | grep -vxFf "$(data_of rows)/rows") && fail "the volume lost synced rows: $lost"
    [ -s "$(data_of rows)/rows" ] || fail "the rows are missing"
    say "ok: $(promised row | wc -l) synced rows are there"
    for snapshot in $(promised snapshot | cut -d' ' -f1); do
        visit "$snapshot" true
        [ "$checksum" = "$(promised "snapshot $snapshot")" ] || fail "the completed snapshot $snapshot lost data"
        say "ok: $snapshot is complete"
    done
}

write_objects() {
    number=0
    while number=$((number + 1)); do
        name=$1-$round-$number
        on "$1" create configmap "$name" --from-literal "key=$name" >/dev/null && echo "promise object $1 $name"
    done
}

write_rows() {
    number=0
    while number=$((number + 1)); do
        echo "$round-$number" >>"$1" && sync "$1" && echo "promise row $round-$number"
        sleep 0.2
    done
}

run_operation() {
    if [ "$operation" = convert ]; then
        create_claim "old-$round" shoal-disk
        # shellcheck disable=SC2016 # The pod expands it.
        visit "old-$round" 'for i in 1 2 3 4 5 6 7 8; do head -c 200000 /dev/urandom >$i; done; sync'
        echo "promise snapshot old-$round $checksum"
        on a annotate pvc "old-$round" shoal.dev/filesystem=dedicated
        echo "operation begins"
        soon "the conversion" has_filesystem "old-$round"
    elif [ "$operation" = move ]; then
        target=$(claim_field data '{.status.shoal.node}' | tr ab ba)
        echo "promise moving $target"
        echo "operation begins"
        output=$(on a volume move data "$target" 2>&1) || fail "the move failed: $output"
        echo "promise moved $target"
    else
        echo "operation begins"
        output=$(on a volume snapshot data 2>&1) || fail "the snapshot failed: $output"
        echo "promise snapshot $(echo "$output" | sed -n 's|^persistentvolumeclaim/\([^ ]*\) .*|\1|p') $checksum"
    fi
    for node in a b; do echo lost >"/var/lib/$node/unsynced-$round"; done
    echo "promise unsynced $round"
    echo "operation ends"
}

echo 0 >/proc/sys/vm/dirty_writeback_centisecs
boot_node a /dev/vda 10.1.0.11
boot_node b /dev/vdb 10.1.0.12
if [ "$round" = 1 ]; then
    create_cluster
else
    check_control
    start_agent a
    start_agent b
    check_objects
    plug_in
    for node in a b; do soon "$node sees its peer" both_ready "$node"; done
    check_volumes
fi
[ "$operation" != none ] || exit 0

visit data "mkdir $round; for i in 1 2 3 4 5 6 7 8; do head -c 200000 /dev/urandom >$round/\$i; done; sync"
echo "promise data $checksum"
data_checksum=$checksum
visit rows 'echo >>rows; sync'
checksum=$data_checksum
for claim in data rows; do
    [ "$filesystem" = host ] || has_filesystem "$claim" || fail "$claim has no file system of its own"
done
write_rows "$(data_of rows)/rows" &
write_objects a &
write_objects b &
sleep 2
run_operation
wait
