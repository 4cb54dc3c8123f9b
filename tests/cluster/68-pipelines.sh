# shellcheck shell=bash
# Pipelines. Order, conditions and failures are tested in tests/unit/core/controllers.

case_a_pipeline_deploys_what_is_good_enough() {
    local runs
    given_cluster
    offline_example pipeline.yaml | machine_exec m1 shoal apply -f -
    expect_match "its steps" "test +Succeeded .*accuracy=1.00.*deploy +Succeeded" \
        "$(machine_exec m2 shoal pipeline run prices --name good --wait | tr '\n' ' ')"
    await_replication
    expect_match "what was deployed" "^price = 3.0[0-9]* \* size \+ " "$(final_log m3 job/good-deploy)"
    expect_match "a step that has not changed" "train +Succeeded .*\(reused from good\) .*test +Succeeded" \
        "$(machine_exec m4 shoal pipeline run prices --set least=2 --name bad --wait | tr '\n' ' ')"
    await_replication
    expect_match "the runs" "bad +prices +Succeeded .*good +prices +Succeeded" "$(machine_exec m3 shoal get pipelineruns)"
    expect_match "the logs of all steps" "good-train.*good-deploy.*price = " "$(final_log m3 pipelinerun/good)"
    expect_match "not good enough" "deploy +Skipped" "$(machine_exec m5 shoal describe pipelinerun bad)"
    expect_match "refused" "no parameter 'last'; did you mean 'least'" "$(machine_exec m1 shoal pipeline run prices --set last=2 2>&1 || true)"
    expect_match "columns" "bad +prices +Succeeded +3/3 .*good +prices +Succeeded +3/3 " \
        "$(machine_exec m1 shoal get pipelineruns | tr '\n' ' ')"
    runs=$(machine_exec m2 shoal get pipelinerun good -o 'jsonpath={.status.steps[0].images[0]}')
    expect_match "the digest of its image" "^sha256:" "$runs"
    machine_exec m1 shoal delete pipeline prices
    expect_soon 10 "all goes with it" _has_no_jobs m2
    then_clean
}

case_a_pipeline_finds_the_best_of_a_grid() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: search}
spec:
  steps:
  - name: try
    grid: [{name: x, values: ["1", "2", "3"]}, {name: z, values: ["5", "7"]}]
    parallelism: 4
    best: {max: score}
    template:
      spec:
        containers:
        - name: main
          image: shoal.example/busybox:1
          command: [sh, -c, 'echo score=$(( $(params.z) - ($(params.x) - 2) * ($(params.x) - 2) )) >> $SHOAL_OUTPUTS']
  - name: use
    after: [try]
    template:
      spec:
        containers:
        - {name: main, image: 'shoal.example/busybox:1', command: [echo, 'x=$(steps.try.outputs.x) z=$(steps.try.outputs.z)']}
YAML
    machine_exec m2 shoal pipeline run search --name one --wait
    await_replication
    expect_equal "the best" "x=2 z=7" "$(final_log m3 job/one-use)"
    expect_match "each result" "score=4 x=3 z=5" "$(machine_exec m4 shoal describe pipelinerun one)"
    machine_exec m1 shoal delete pipeline search
    then_clean
}

# A step runs on a different node than the previous step, and learns from other nodes where its input files are.
case_a_pipeline_hands_on_files() {
    local digest
    given_cluster
    offline_example files.yaml | machine_exec m1 shoal apply -f -
    expect_match "its steps" "show +Succeeded" "$(machine_exec m2 shoal pipeline run words --name one --wait | tr '\n' ' ')"
    await_replication
    expect_match "what the last one saw" "hills sea 5 the .*read-only" "$(final_log m3 job/one-show | xargs)"
    digest=$(machine_exec m4 shoal get pipelinerun one -o 'jsonpath={.status.steps[0].outputs.files}')
    expect_match "the digest of its files" "^sha256:" "$digest"
    _files_are_private "$digest"
    machine_exec m1 shoal pipeline run words --name two --wait
    await_replication
    expect_equal "the same files have the same digest" "$digest" \
        "$(machine_exec m5 shoal get pipelinerun two -o 'jsonpath={.status.steps[0].outputs.files}')"
    machine_exec m1 shoal apply -f - <<<"$deep_files"
    expect_match "files that cannot be kept" "step dig failed: .*nested deeper than" "$(machine_exec m1 shoal pipeline run deep --wait 2>&1 || true)"
    machine_exec m1 shoal delete pipeline deep
    machine_exec m1 shoal delete pipelinerun one
    await_replication
    expect_equal "files of a run that is there" 2 "$(_files_known m2)"
    machine_exec m1 shoal delete pipeline words
    expect_soon 10 "files go with the last run" _knows_no_files m3
    remove_added_images
}
# shellcheck disable=SC2016 # the container expands it
deep_files='{apiVersion: shoal.dev/v1, kind: Pipeline, metadata: {name: deep}, spec: {steps: [
    {name: dig, template: {spec: {containers: [{name: main, image: "shoal.example/busybox:1", command: [sh, -c,
        "cd $SHOAL_FILES; i=0; while [ $i -lt 300 ]; do mkdir d; cd d; i=$((i + 1)); done"]}]}}},
    {name: use, after: [dig], files: [dig], template: {spec: {containers: [{name: main, image: "shoal.example/busybox:1"}]}}}]}}'
_files_known() { machine_exec "$1" shoal get images.shoal.dev -o json | jq '[.items[] | select(.image | startswith("files.shoal.dev/"))] | length'; }
# neighbor_pod NAME IMAGE [NODE]: a pod of the namespace "neighbor" that mounts the image.
neighbor_pod() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1, namespace: neighbor}
spec:
  nodeName: ${3:-m1}
  containers: [{name: main, image: 'shoal.example/web:1', volumeMounts: [{name: x, mountPath: /x}]}]
  volumes: [{name: x, image: {reference: '$2'}}]
YAML
}
# neighbor_sees POD PATTERN
neighbor_sees() { machine_exec m1 shoal -n neighbor describe pod "$1" | grep -E "$2"; }
# _files_are_private DIGEST: checks that another namespace cannot get the files by name or by manifest digest.
_files_are_private() {
    local manifest node
    manifest=$(machine_exec m1 shoal get images.shoal.dev -o json | jq -r --arg hex "${1#*:}" '.items[] | select(.image | endswith($hex)) | .manifest')
    node=$(machine_exec m1 shoal get pods -l shoal.dev/step=show -o 'jsonpath={.items[0].spec.nodeName}')
    machine_exec m1 shoal create namespace neighbor
    neighbor_pod named "files.shoal.dev/default:${1#*:}" "$node"
    neighbor_pod pinned "shoal.example/any@$manifest" "$node"
    expect_soon 10 "not by name" neighbor_sees named 'do not belong to namespace neighbor'
    expect_soon 10 "not by digest" neighbor_sees pinned 'do not belong to namespace neighbor'
    machine_exec m1 shoal delete namespace neighbor
}
_knows_no_files() { [[ $(_files_known "$1") == 0 ]]; }

case_a_run_is_sent_to_mlflow() {
    local log=$MACHINES_DIR/shared/mlflow.log
    given_cluster
    cp -- "$SHOAL_ROOT/tests/cluster/mlflow.py" "$MACHINES_DIR/shared/"
    rm -f -- "$log"
    machine_spawn m6 mlflow python3 "$MACHINES_DIR/shared/mlflow.py" "$log"
    expect_soon 20 "MLflow listens" machine_exec m6 curl -s http://127.0.0.1:5000/
    _apply_tracked "$(machine_address m6)" # a typical user-defined Service
    machine_exec m2 shoal pipeline run tracked --name one --wait
    expect_soon 30 "MLflow's name of the run" _is_tracked m3 one .runID abc
    expect_soon_equal 20 "requests" "experiments/create runs/search runs/create runs/log-batch runs/update" \
        jq -rs 'map(.path) | join(" ")' "$log"
    expect_equal "the Host header" tracker.default.svc:5000 "$(jq -r .host "$log" | sort -u)"
    expect_equal "parameters" epochs=3 "$(_sent "$log" 'params[] | "\(.key)=\(.value)"')"
    expect_equal "metrics" train/accuracy=0.93 "$(_sent "$log" 'metrics[] | "\(.key)=\(.value)"')"
    expect_match "tags" "train/model=a.* train/image=sha256:" "$(_sent "$log" 'tags[] | "\(.key)=\(.value)"')"
    machine_signal m6 mlflow TERM
    machine_exec m2 shoal pipeline run tracked --name two --wait
    expect_soon 30 "why it is not there" _is_tracked m3 two '.attempts > 0 and (.message | length) > 0' true
    machine_exec m1 shoal delete pipeline tracked
    machine_exec m1 shoal delete service/tracker endpoints/tracker
    then_clean
}
_apply_tracked() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: tracked}
spec:
  mlflow: {uri: 'http://tracker.default.svc:5000/'}
  parameters: [{name: epochs, value: "3"}]
  steps:
  - name: train
    template:
      spec:
        containers:
        - {name: main, image: 'shoal.example/busybox:1', command: [sh, -c, 'printf "accuracy=0.93\nmodel=a\n" >\$SHOAL_OUTPUTS']}
---
apiVersion: v1
kind: Service
metadata: {name: tracker}
spec: {ports: [{port: 5000}]}
---
apiVersion: v1
kind: Endpoints
metadata: {name: tracker}
subsets: [{addresses: [{ip: $1}], ports: [{port: 5000}]}]
YAML
}
_is_tracked() { [[ $(machine_exec "$1" shoal get pipelinerun "$2" -o json | jq -r ".status.mlflow | $3") == "$4" ]]; }
_sent() { jq -r "select(.path == \"runs/log-batch\").body.$2" "$1" | xargs; }
