# Eight models that share the cluster's GPUs and one URL. Set DOMAIN and API_KEY in .env.
x-server: &server
  image: ghcr.io/ggml-org/llama.cpp:server-cuda
  entrypoint: [sh, -c, "exec /app/llama-server --model /model/*.gguf --host 0.0.0.0 --parallel 4"]
  gpus: [{count: 1}]
  healthcheck: {test: "curl -f localhost:8080/health"}
  deploy: {update_config: {order: stop-first}}
x-scaling: &scaling {autoscale: {min: 0}, concurrency: 4}
x-weights: &weights {include: "*q4_k_m.gguf", target: /model}
x-route: &route {host: "llm.${DOMAIN}", port: 8080, token: "${API_KEY:?}"}

services:
  chat:
    <<: *server
    x-shoal:
      <<: *scaling
      source: {<<: *weights, url: "hf://Qwen/Qwen2.5-1.5B-Instruct-GGUF"}
      ingress: {<<: *route, model: chat}
  code:
    <<: *server
    x-shoal:
      <<: *scaling
      source: {<<: *weights, url: "hf://Qwen/Qwen2.5-Coder-1.5B-Instruct-GGUF"}
      ingress: {<<: *route, model: code}
  chat-small:
    <<: *server
    x-shoal:
      <<: *scaling
      source: {<<: *weights, url: "hf://Qwen/Qwen2.5-0.5B-Instruct-GGUF"}
      ingress: {<<: *route, model: chat-small}
  code-small:
    <<: *server
    x-shoal:
      <<: *scaling
      source: {<<: *weights, url: "hf://Qwen/Qwen2.5-Coder-0.5B-Instruct-GGUF"}
      ingress: {<<: *route, model: code-small}
  chat-large:
    <<: *server
    x-shoal:
      <<: *scaling
      source: {<<: *weights, url: "hf://Qwen/Qwen2.5-3B-Instruct-GGUF"}
      ingress: {<<: *route, model: chat-large}
  code-large:
    <<: *server
    x-shoal:
      <<: *scaling
      source: {<<: *weights, url: "hf://Qwen/Qwen2.5-Coder-3B-Instruct-GGUF"}
      ingress: {<<: *route, model: code-large}
  chat-old:
    <<: *server
    x-shoal:
      <<: *scaling
      source: {<<: *weights, url: "hf://Qwen/Qwen2-1.5B-Instruct-GGUF"}
      ingress: {<<: *route, model: chat-old}
  smol:
    <<: *server
    x-shoal:
      <<: *scaling
      source: {<<: *weights, url: "hf://HuggingFaceTB/SmolLM2-1.7B-Instruct-GGUF"}
      ingress: {<<: *route, model: smol}
