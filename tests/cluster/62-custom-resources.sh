# shellcheck shell=bash

_widgets() {
    cat <<'YAML'
apiVersion: example.com/v1
kind: Widget
metadata: {name: first}
spec: {color: red}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget, shortNames: [wd]}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}}
      additionalPrinterColumns: [{name: Size, type: integer, jsonPath: .spec.size}]
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                color: {type: string, description: The color of the widget.}
                size: {type: integer, default: 1}
            status: {type: object, properties: {size: {type: integer}}}
YAML
}

# Nothing serves this webhook.
_widget_webhook() {
    cat <<'YAML'
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: widgets}
webhooks:
  - name: widgets.example.com
    clientConfig: {service: {namespace: default, name: absent}}
    sideEffects: None
    admissionReviewVersions: [v1]
    rules: [{operations: [CREATE, UPDATE], apiGroups: [example.com], apiVersions: [v1], resources: ['*/*']}]
YAML
}

_labeled_widget() { echo "{apiVersion: example.com/v1, kind: Widget, metadata: {name: $1, labels: {set: a}}}"; }
_secret_of_widget() {
    echo "{apiVersion: v1, kind: Secret, stringData: {a: b}, metadata: {name: of-widget,
        ownerReferences: [{apiVersion: example.com/v1, kind: Widget, name: first, uid: '$1', controller: true}]}}"
}
_widget_uid() { k m1 get widget first -o 'jsonpath={.metadata.uid}'; }
_lacks_secret_of_widget() { [[ $(machine_exec "$1" shoal get secret of-widget 2>&1) == *"not found"* ]]; }
_has_no_definitions() { [[ -z $(machine_exec "$1" shoal get crd -o name 2>/dev/null) ]]; }
_shows_widget() { [[ $(machine_exec "$1" shoal get wd --no-headers 2>&1) =~ ^first\ +$2$ ]]; }

case_custom_resources_work_in_the_cli_and_in_backups() {
    local backup=$MACHINES_DIR/shared/widgets.backup
    given_cluster
    kubectl_start
    expect_match "apply" "widget.example.com/first created" "$(_widgets | machine_exec m1 shoal apply -f -)"
    expect_match "apply again" "widget.example.com/first unchanged" "$(_widgets | machine_exec m1 shoal apply -f -)"
    expect_soon 10 "another node serves it" _shows_widget m2 1
    expect_match "describe" "color: red" "$(machine_exec m2 shoal describe widget first)"
    expect_match "explain" "The color of the widget" "$(machine_exec m2 shoal explain widget.spec)"
    expect_match "kubectl" "first +1" "$(k m2 get widgets)"
    machine_exec m2 shoal scale widget first --replicas 3
    expect_soon 10 "it is scaled" _shows_widget m1 3
    _labeled_widget old | machine_exec m1 shoal apply -f -
    expect_match "prune" "widget.example.com/new created.widget.example.com/old pruned$" \
        "$(_labeled_widget new | machine_exec m1 shoal apply -f - --prune -l set=a)"
    machine_exec m1 shoal delete widget new
    machine_exec m1 curl -sSf -o /dev/null --unix-socket /run/shoal/shoal.sock -X PATCH -d '{"status":{"size":7}}' \
        -H 'Content-Type: application/merge-patch+json' http://shoal/apis/example.com/v1/namespaces/default/widgets/first/status
    # The stored object and its status now violate the schema.
    _widgets | sed '1,5d; s/{type: integer/&, maximum: 2/' | machine_exec m1 shoal apply -f -
    _widget_webhook | machine_exec m1 shoal apply -f -
    _secret_of_widget "$(_widget_uid)" | machine_exec m1 shoal apply -f -
    machine_exec m1 shoal admin state save "$backup"
    machine_exec m1 shoal delete validatingwebhookconfiguration widgets
    await_replication
    machine_exec m3 shoal delete crd widgets.example.com
    expect_soon 20 "the definition is gone" _has_no_definitions m1
    expect_soon 20 "its Secret is gone" _lacks_secret_of_widget m1
    # This leaves what an interrupted restore leaves: the Secret waits for its owner.
    machine_exec m1 shoal restore "$backup" secret/of-widget
    expect_match "restore" "of-widget in default unchanged.*widget.example.com/first in default restored.*/widgets restored" \
        "$(machine_exec m1 shoal restore "$backup" -A secrets,widgets,validatingwebhookconfigurations)"
    expect_soon 10 "it is restored" _shows_widget m3 3
    expect_match "the owner" "^$(_widget_uid)$" "$(k m1 get secret of-widget -o 'jsonpath={.metadata.ownerReferences[*].uid}')"
    expect_match "restore again" "unchanged" "$(machine_exec m1 shoal restore "$backup" secret/of-widget)"
    expect_match "its status" "^7$" "$(k m1 get widget first -o 'jsonpath={.status.size}')"
    machine_exec m1 shoal delete validatingwebhookconfiguration widgets
    await_replication
    _widgets | machine_exec m3 shoal delete -f -
    expect_soon 20 "the definition is gone again" _has_no_definitions m1
    expect_soon 20 "its Secret is gone again" _lacks_secret_of_widget m1
    rm -- "$backup"
    then_clean
}
