# Trains a model of house prices, tests it, and deploys it if its accuracy reaches the `least` parameter:
#   shoal pipeline run prices --set least=0.95 --wait
# A second run with the same number of houses reuses the model from the first run.
apiVersion: shoal.dev/v1
kind: Pipeline
metadata:
  name: prices
spec:
  parameters:
  - name: houses
    value: "200"
  - name: least
    value: "0.9"
  steps:
  - name: train
    retries: 2
    reuse: true
    template:
      spec:
        containers:
        - name: main
          image: busybox:1
          env:
          - name: HOUSES
            value: $(params.houses)
          command:
          - sh
          - -c
          - |
            awk -v n="$HOUSES" 'BEGIN {
              for (i = 1; i <= n; i++) {
                x = 50 + i * 37 % 150; y = 3 * x + 20 + i * 7919 % 41 - 20
                sx += x; sy += y; sxx += x * x; sxy += x * y
              }
              slope = (n * sxy - sx * sy) / (n * sxx - sx * sx)
              printf "slope=%.3f\nbase=%.3f\n", slope, (sy - slope * sx) / n
            }' | tee -a "$SHOAL_OUTPUTS"
  - name: test
    after: [train]
    template:
      spec:
        containers:
        - name: main
          image: busybox:1
          command:
          - sh
          - -c
          - |
            awk -v slope=$(steps.train.outputs.slope) -v base=$(steps.train.outputs.base) 'BEGIN {
              for (i = 1; i <= 100; i++) {
                x = 60 + i * 53 % 130; y = 3 * x + 20 + i * 6151 % 41 - 20
                off = (slope * x + base - y) / y
                good += off < 0.1 && off > -0.1
              }
              printf "accuracy=%.2f\n", good / 100
            }' | tee -a "$SHOAL_OUTPUTS"
  - name: deploy
    after: [test]
    when: $(steps.test.outputs.accuracy) >= $(params.least)
    template:
      spec:
        containers:
        - name: main
          image: busybox:1
          command: [echo, 'price = $(steps.train.outputs.slope) * size + $(steps.train.outputs.base)']
