# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# What `shoal dashboard` serves, and to whom. tests/nightly/dashboard tests the page in a browser.

_dashboard=http://localhost:8600

browsed() { machine_exec m2 curl -sS --compressed -m 10 -b /run/cookies -c /run/cookies "$@" </dev/null; }

# Starts the dashboard on m2 and sets `link` to its login link.
_dashboard_start() {
    local log
    log=$(machine_log m2 dashboard)
    : >"$log"
    machine_spawn m2 dashboard shoal dashboard
    expect_soon 10 "a link is printed" grep -q "$_dashboard/?key=" "$log"
    link=$(grep -o "$_dashboard/?key=[0-9a-f]*" "$log")
}

_dashboard_stop() {
    machine_signal m2 dashboard TERM
    expect_soon 10 "the dashboard exits" eval '! browsed "$_dashboard/" 2>/dev/null'
    machine_exec m2 rm /run/cookies
}

case_the_dashboard_requires_its_login_link() {
    local link
    given_cluster
    _dashboard_start
    expect_match "an unauthenticated client" "open the link" "$(browsed "$_dashboard/")"
    expect_match "the link" "url=/" "$(browsed "$link")"
    expect_match "the page" "<title>Shoal</title>" "$(browsed "$_dashboard/")"
    expect_match "the link, from another client" "already been used" "$(machine_exec m2 curl -sS "$link")"
    expect_match "another origin" "open the link" "$(browsed -H 'Origin: http://evil.example' "$_dashboard/api/v1/nodes")"
    expect_equal "the API" 5 "$(browsed "$_dashboard/api/v1/nodes" | jq '.items | length')"
    spread_web 1 | machine_exec m1 shoal apply -f -
    expect_soon 20 "one watch covers several kinds" eval \
        '[[ $(browsed -m 2 "$_dashboard/watch/deployments,pods" 2>/dev/null | cut -c1-2 | sort | uniq -c | tr -s " \n" " ") == *" 0 "*" 1 "* ]]'
    expect_match "a command" '"code":0.*scaled' "$(browsed -d '{"command": ["scale", "deployment/web-1", "--replicas", "2"]}' "$_dashboard/run")"
    expect_match "a forbidden command" 'must name a command' "$(browsed -d '{"command": ["agent"]}' "$_dashboard/run")"
    _dashboard_stop
    machine_exec m1 shoal delete deployment web-1
    then_clean
}

# These print "NAME READY STATUS" for each pod, and "SUBJECTS: CAUSE" for each problem.
_cli_pods() { machine_exec m2 shoal get pods --no-headers | awk '{ print $1, $2, $3 }' | sort; }
_cli_problems() { machine_exec m2 shoal status | sed -n '/^Problems/,/^$/s/^  //p'; }
_dashboard_watch() { browsed -m 1 "$_dashboard/watch/pods" 2>/dev/null || true; }
_dashboard_status() { browsed -d '{"command": ["status", "--problems", "-o", "json"]}' "$_dashboard/run" | jq -r .output; }
_dashboard_pods() {
    _dashboard_watch | cut -c3- | jq -r 'select(.type == "ADDED").object |
        "\(.metadata.name) \(.summary.ready)/\(.summary.containers) \(.summary.status)"' | sort
}
_dashboard_problems() { _dashboard_status | jq -r '.problems[] | "\(.objects | map(.label) | join(", ")): \(.cause)"'; }

case_the_dashboard_and_the_cli_agree_on_pods_and_problems() {
    local link expected=$'healthy 1/1 Running\ninit-no-image 0/1 Init:ErrImageNeverPull\nno-image 0/1 ErrImageNeverPull'
    given_cluster
    machine_exec m2 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: healthy}
spec: {containers: [{name: main, image: 'shoal.example/web:1'}]}
---
apiVersion: v1
kind: Pod
metadata: {name: init-no-image}
spec:
  initContainers: [{name: init, image: 'shoal.example/missing:2', imagePullPolicy: Never}]
  containers: [{name: main, image: 'shoal.example/web:1'}]
---
apiVersion: v1
kind: Pod
metadata: {name: no-image}
spec: {containers: [{name: main, image: 'shoal.example/missing:1', imagePullPolicy: Never}]}
YAML
    expect_soon 20 "the pods reach their final states" eval '[[ $(_cli_pods) == "$expected" ]]'
    _dashboard_start
    browsed "$link"
    expect_soon 10 "the pods agree" eval '[[ $(_dashboard_pods) == "$expected" ]]'
    expect_equal "the CLI's pods" "$expected" "$(_cli_pods)"
    expect_match "the CLI's problems" "pod/init-no-image on m.: Init:ErrImageNeverPull.*pod/no-image on m.: ErrImageNeverPull" "$(_cli_problems)"
    expect_equal "problems" "$(_cli_problems)" "$(_dashboard_problems)"
    expect_equal "a problem's link" "Pod default init-no-image" \
        "$(_dashboard_status | jq -r '.problems[0].objects[0] | "\(.kind) \(.namespace) \(.name)"')"
    _dashboard_stop
    machine_exec m2 shoal delete pod healthy init-no-image no-image
    then_clean
}
