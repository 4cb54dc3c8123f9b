# A Pipeline that passes files between steps on different nodes, without a shared volume:
#   shoal pipeline run words --wait
apiVersion: shoal.dev/v1
kind: Pipeline
metadata:
  name: words
spec:
  steps:
  - name: collect
    template:
      spec:
        containers:
        - name: main
          image: busybox:1
          command:
          - sh
          - -c
          - |
            mkdir "$SHOAL_FILES/texts"
            echo "the sea and the wind and the gulls" >"$SHOAL_FILES/texts/sea"
            echo "the hills and the rain" >"$SHOAL_FILES/texts/hills"
  - name: count
    after: [collect]
    files: [collect]
    template:
      spec:
        containers:
        - name: main
          image: busybox:1
          command:
          - sh
          - -c
          - cat /files/collect/texts/* | tr ' ' '\n' | sort | uniq -c | sort -rn >"$SHOAL_FILES/counts"
  - name: show
    after: [count]
    files: [collect, count]
    template:
      spec:
        containers:
        - name: main
          image: busybox:1
          command:
          - sh
          - -c
          - ls /files/collect/texts; head -n 1 /files/count/counts; touch /files/count/x || echo read-only
