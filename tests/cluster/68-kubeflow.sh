# shellcheck shell=bash
# examples/kubeflow. kubeflow/prices.yaml is what version 2.15.2 of the SDK compiled from the example's prices.py.

kubeflow_convert() { /usr/bin/python3 "$SHOAL_ROOT/examples/kubeflow/convert.py" "$1"; }

# Builds shoal.example/kfp:1 from the host's Python. The SDK is installed already, so its pip does nothing.
_kubeflow_image() {
    local context=$MACHINES_DIR/kfp python library
    python=$(readlink -f /usr/bin/python3) library=/usr/lib/${python##*/}
    mkdir -p "$context/sdk/kfp/dsl"
    # shellcheck disable=SC2046 # One word for each library.
    tar -ch --exclude 'config-*' --exclude test /usr/bin/python3 "$library" \
        $(ldd "$python" "$library"/lib-dynload/*.so | awk '$(NF - 1) ~ /^\// && NF > 1 { print $(NF - 1) }' | sort -u) 2>/dev/null >"$context/python.tar"
    touch "$context/sdk/pip.py" "$context/sdk/kfp/__init__.py" "$context/sdk/kfp/dsl/__init__.py"
    install -m 755 /dev/null "$context/sdk/pip"
    cp "$here/kubeflow/executor_main.py" "$context/sdk/kfp/dsl"
    [[ -z ${SHOAL_KFP_SDK:-} ]] || cp -rT "$SHOAL_KFP_SDK" "$context/sdk/kfp"
    printf '%s\n' 'FROM shoal.example/busybox:1' 'ADD python.tar /' 'COPY sdk /sdk' 'ENV PYTHONPATH=/sdk PATH=/bin:/usr/bin:/sdk' >"$context/Dockerfile"
    # shellcheck disable=SC2016 # The inner shell expands it.
    tar -C "$context" -c . | machine_exec m1 sh -ec 'cd "$(mktemp -d)"; tar -x; shoal image build -t shoal.example/kfp:1 .; rm -r "$PWD"'
    rm -r -- "$context"
}

case_a_compiled_kubeflow_pipeline_runs() {
    local note=$'a "quoted" $(note)\non two lines'
    given_cluster
    gpu_install m2
    gpu_plug m2 3b 0
    gpu_rescan m2
    _kubeflow_image
    kubeflow_convert "$here/kubeflow/prices.yaml" | sed 's|"python:3.12"|"shoal.example/kfp:1"|' | machine_exec m1 shoal apply -f -
    machine_exec m1 shoal pipeline run prices --name good --set houses=150 --set "note=$note" --wait
    await_replication
    expect_equal "the node with the GPU trains" m2 "$(machine_exec m1 shoal get pods -l job-name=good-train -o 'jsonpath={.items[*].spec.nodeName}')"
    expect_equal "values, artifacts and their metadata" "$note: {\"slope\": 3.0, \"rows\": 150}" "$(final_log m3 job/good-report | grep -v -e '^$' -e '^.KFP Executor' | tail -n 2)"
    expect_match "the other branch" "report-2 +Skipped" "$(machine_exec m1 shoal describe pipelinerun good)"
    expect_match "a second run" "deploy +Skipped .*train +Succeeded .*reused from good" \
        "$(machine_exec m1 shoal pipeline run prices --name bad --set houses=150 --set least=2 --wait >&2 && machine_exec m1 shoal describe pipelinerun bad | xargs -0)"
    await_replication
    expect_match "its report" "an accuracy of [01]\.[0-9]+ is too low" "$(final_log m3 job/bad-report-2)"
    machine_exec m1 shoal delete pipeline prices
    expect_soon 10 "its Jobs are deleted" _has_no_jobs m2
    expect_soon 10 "and their files" _knows_no_files m3
    remove_added_images
    gpu_uninstall m2
}

case_other_kubeflow_features_are_rejected_by_name() {
    local feature edit
    given_cluster
    while IFS='|' read -r feature edit; do
        expect_match "$feature" "uses $feature.*, which is not supported" \
            "$(kubeflow_convert <(sed "$edit" "$here/kubeflow/prices.yaml") 2>&1 || true)"
    done <<'EDITS'
dsl.ParallelFor|s/^        retryPolicy:/        parameterIterator:/
dsl.ExitHandler|s/^            condition: inputs/            strategy: inputs/
dsl.importer|s/^      container:/      importer:/
a nested pipeline|s/condition-3/inner/
the placeholder ...\.pipeline_job_uuid|s/{{$}}/{{$.pipeline_job_uuid}}/
the kfp-kubernetes extension|$a ---\nplatforms: {kubernetes: {}}
EDITS
}
