# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# The dashboard's address and sessions. tests/release/dashboard tests the page in a browser.

# _dashboard_request NODE PATH TOKEN [CURL-ARGUMENT...]
_dashboard_request() {
    machine_exec m6 curl -sSk --compressed -m 30 -H "Authorization: Bearer $3" "${@:4}" "https://$(machine_address "$1"):6443$2" </dev/null
}

case_a_dashboard_session_works_on_every_node_until_logout() {
    local link session
    given_cluster
    expect_match "the page" "<title>Shoal</title>" "$(_dashboard_request m4 /dashboard/ none)"
    link=$(machine_exec m2 shoal dashboard | sed -n 's/.*#login=//p')
    session=$(_dashboard_request m2 /shoal/v1/session "$link" -X POST | jq -r .token)
    expect_soon 20 "another node accepts the session" eval '_dashboard_request m3 /api/v1/nodes "$session" | grep NodeList'
    expect_match "the link, used again" Unauthorized "$(_dashboard_request m3 /shoal/v1/session "$link" -X POST)"
    _dashboard_request m3 /shoal/v1/session "$session" -X DELETE
    expect_soon 20 "the logout reaches another node" eval '_dashboard_request m2 /api/v1/nodes "$session" | grep Unauthorized'
    then_clean
}
