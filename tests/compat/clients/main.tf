# Typed resources and manifests. The variable changes most of them.
terraform {
  required_providers {
    kubernetes = { source = "registry.terraform.io/hashicorp/kubernetes" }
  }
}

variable "revision" { type = number }

locals {
  namespace = kubernetes_namespace_v1.test.metadata[0].name
  image     = "shoal.example/pause:1"
  labels    = { revision = tostring(var.revision) }
}

resource "kubernetes_namespace_v1" "test" {
  metadata {
    name   = "tofu"
    labels = local.labels
  }
}

resource "kubernetes_config_map_v1" "test" {
  metadata {
    name      = "typed"
    namespace = local.namespace
  }
  data = local.labels
}

resource "kubernetes_secret_v1" "test" {
  metadata {
    name      = "typed"
    namespace = local.namespace
  }
  data = local.labels
}

resource "kubernetes_default_service_account_v1" "test" {
  metadata {
    namespace = local.namespace
    labels    = local.labels
  }
  image_pull_secret { name = "registry-${var.revision}" }
}

resource "kubernetes_role_v1" "test" {
  metadata {
    name      = "typed"
    namespace = local.namespace
  }
  rule {
    api_groups = [""]
    resources  = ["pods"]
    verbs      = slice(["get", "list"], 0, var.revision)
  }
}

resource "kubernetes_pod_v1" "test" {
  metadata {
    name      = "typed"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    termination_grace_period_seconds = 0
    container {
      name  = "main"
      image = local.image
    }
  }
  # Otherwise, the pod would inherit the account's pull secret only sometimes.
  depends_on = [kubernetes_default_service_account_v1.test]
}

resource "kubernetes_deployment_v1" "test" {
  metadata {
    name      = "typed"
    namespace = local.namespace
  }
  spec {
    replicas = 1
    selector { match_labels = { app = "typed" } }
    template {
      metadata { labels = merge(local.labels, { app = "typed" }) }
      spec {
        termination_grace_period_seconds = 1
        container {
          name  = "main"
          image = local.image
          port { container_port = 8080 }
          resources { requests = { cpu = "10m", memory = "16Mi" } }
        }
      }
    }
  }
}

resource "kubernetes_service_v1" "test" {
  metadata {
    name      = "typed"
    namespace = local.namespace
  }
  spec {
    selector = { app = "typed" }
    port {
      port        = 80 + var.revision
      target_port = 8080
    }
  }
}

resource "kubernetes_job_v1" "test" {
  metadata {
    name      = "typed"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    template {
      metadata {}
      spec {
        restart_policy = "Never"
        container {
          name    = "main"
          image   = local.image
          command = ["true"]
        }
      }
    }
  }
}

resource "kubernetes_persistent_volume_claim_v1" "test" {
  metadata {
    name      = "typed"
    namespace = local.namespace
    labels    = local.labels
  }
  spec {
    access_modes = ["ReadWriteOnce"]
    resources { requests = { storage = "1Mi" } }
  }
  wait_until_bound = false
}

locals {
  template = {
    metadata = { labels = merge(local.labels, { app = "manifest" }) }
    spec = {
      terminationGracePeriodSeconds = 1
      containers = [{
        name      = "main"
        image     = local.image
        ports     = [{ name = "http", containerPort = 8080 }]
        resources = { limits = { memory = "32Mi" } }
      }]
    }
  }
  selector = { matchLabels = { app = "manifest" } }
  manifests = {
    ConfigMap = { apiVersion = "v1", data = local.labels }
    Service   = { apiVersion = "v1", spec = { ports = [{ port = 80, targetPort = "http" }], selector = local.labels } }
    Deployment = {
      apiVersion = "apps/v1"
      spec       = { selector = local.selector, template = local.template, strategy = { rollingUpdate = { maxSurge = 1, maxUnavailable = "50%" } } }
    }
    StatefulSet         = { apiVersion = "apps/v1", spec = { replicas = 0, serviceName = "manifest", selector = local.selector, template = local.template } }
    PodDisruptionBudget = { apiVersion = "policy/v1", spec = { selector = local.selector, maxUnavailable = var.revision } }
    HorizontalPodAutoscaler = {
      apiVersion = "autoscaling/v2"
      spec       = { maxReplicas = var.revision, scaleTargetRef = { apiVersion = "apps/v1", kind = "StatefulSet", name = "manifest" } }
    }
    Widget = { apiVersion = "example.org/v1", spec = { size = var.revision, port = 80 } }
  }
}

resource "kubernetes_manifest" "namespaced" {
  for_each = local.manifests
  manifest = merge(each.value, { kind = each.key, metadata = { name = "manifest", namespace = local.namespace } })
}

resource "kubernetes_manifest" "definition" {
  manifest = {
    apiVersion = "apiextensions.k8s.io/v1"
    kind       = "CustomResourceDefinition"
    metadata   = { name = "gadgets.example.org" }
    spec = {
      group = "example.org"
      scope = "Cluster"
      names = { plural = "gadgets", kind = "Gadget", shortNames = ["g${var.revision}"] }
      versions = [{
        name         = "v1"
        served       = true
        storage      = true
        subresources = { status = {} }
        schema       = { openAPIV3Schema = { type = "object", properties = { spec = { type = "string" } } } }
      }]
    }
  }
}
