# shellcheck shell=bash
# shellcheck disable=SC2154 # sources_serve sets the variables.
# Source volumes. tests/release/sources covers slow links, faults, policies and S3.
source "$SHOAL_ROOT/tests/lib/sources.sh"

case_a_source_is_fetched_once_and_stays_in_its_namespace() {
    local attributes image pod
    given_cluster
    sources_serve
    mkdir -p "$sources_dir/org/private/onnx"
    echo '{}' >"$sources_dir/org/private/config.json"
    head -c 2000000 /dev/urandom >"$sources_dir/org/private/onnx/weights"
    attributes="url: 'hf://org/private', endpoint: '$sources_url'"
    machine_exec m1 shoal create namespace other
    sources_secret default HF_TOKEN=secret
    sources_secret other HF_TOKEN=guess

    sources_deploy default model 3 "$attributes"
    expect_soon 60 "three pods run" sources_are_running default model 3
    sources_deploy other model 1 "$attributes"
    sources_expect_files default model "$sources_dir/org/private"
    expect_equal "complete downloads" 1 "$(grep -c '/onnx/weights 2000000 None ' "$(machine_log m6 sources)")"
    pod=$(sources_pods default model '.[0].metadata.name')
    expect_fail 1 machine_exec m1 shoal exec "$pod" -- touch /data/new

    echo new >"$sources_dir/org/private/README"
    sources_deploy default revision 3 "$attributes, version: two"
    expect_soon 60 "the new revision runs" sources_are_running default revision 3
    sources_expect_files default revision "$sources_dir/org/private"
    expect_equal "downloads for both revisions" 1 "$(grep -c '/onnx/weights 2000000 None ' "$(machine_log m6 sources)")"

    expect_soon 60 "the other namespace is rejected" sources_all_report other model 'hf://org/private.*status 401'
    pod=$(sources_pods default model '.[0].spec.nodeName')
    image=$(machine_exec "$pod" shoal image list -o json | jq -r 'first(.items[].references | select(startswith("sources.")))')
    machine_exec m1 shoal apply -n other -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: thief, labels: {app: thief}}
spec:
  nodeName: $pod
  containers: [{name: main, image: 'shoal.example/busybox:1', volumeMounts: [{name: data, mountPath: /data}]}]
  volumes: [{name: data, image: {reference: '$image'}}]
YAML
    expect_soon 30 "the copy is no image for pods" sources_all_report other thief 'data of a source volume'

    machine_signal m6 sources TERM
    machine_exec m1 shoal delete deployment/{model,revision} secret/source namespace/other
    remove_added_images
}
