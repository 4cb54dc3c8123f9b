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
      subresources: {scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}}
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
YAML
}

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
    machine_exec m1 shoal backup "$backup"
    machine_exec m3 shoal delete crd widgets.example.com
    expect_soon 20 "the definition is gone" _has_no_definitions m1
    expect_match "restore" "widgets.example.com/first in default restored" "$(machine_exec m1 shoal restore "$backup" -A)"
    expect_soon 10 "it is restored" _shows_widget m3 3
    _widgets | machine_exec m3 shoal delete -f -
    expect_soon 20 "the definition is gone again" _has_no_definitions m1
    rm -- "$backup"
    then_clean
}
