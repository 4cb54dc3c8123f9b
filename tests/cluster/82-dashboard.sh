# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are given to expect_soon as text.
# What `shoal dashboard` serves, and to whom. tests/nightly/dashboard looks at the page itself.

browsed() { machine_exec m2 curl -sS --compressed -m 10 -b /run/cookies -c /run/cookies "$@" </dev/null; }

case_the_dashboard_is_for_who_opened_its_link() {
    local link page=http://localhost:8600
    given_cluster
    machine_spawn m2 dashboard shoal dashboard
    expect_soon 10 "a link is printed" grep -q "$page/?key=" "$(machine_log m2 dashboard)"
    link=$(grep -o "$page/?key=[0-9a-f]*" "$(machine_log m2 dashboard)")
    expect_match "a stranger" "open the link" "$(browsed "$page/")"
    expect_match "the link" "url=/" "$(browsed "$link")"
    expect_match "the page" "<title>Shoal</title>" "$(browsed "$page/")"
    expect_match "the link, again from elsewhere" "already been used" "$(machine_exec m2 curl -sS "$link")"
    expect_match "another page of the browser" "open the link" "$(browsed -H 'Origin: http://evil.example' "$page/api/v1/nodes")"
    expect_equal "the API" 5 "$(browsed "$page/api/v1/nodes" | jq '.items | length')"
    spread_web 1 | machine_exec m1 shoal apply -f -
    expect_soon 20 "one watch tells of several kinds" eval \
        '[[ $(browsed -m 2 "http://localhost:8600/watch/deployments,pods" 2>/dev/null | cut -c1-2 | sort | uniq -c | tr -s " \n" " ") == *" 0 "*" 1 "* ]]'
    expect_match "a command" '"code":0.*scaled' "$(browsed -d '{"command": ["scale", "deployment/web-1", "--replicas", "2"]}' "$page/run")"
    expect_match "no command" 'must name a command' "$(browsed -d '{"command": ["agent"]}' "$page/run")"
    machine_signal m2 dashboard TERM
    machine_exec m1 shoal delete deployment web-1
    machine_exec m2 rm /run/cookies
    then_clean
}
