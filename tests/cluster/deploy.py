"""Creates a Deployment in the cluster of $KUBECONFIG, as the tutorials of the Kubernetes Python client do."""

from kubernetes import client, config


def main():
    config.load_kube_config()
    container = client.V1Container(
        name="web",
        image="shoal.example/web:1",
        ports=[client.V1ContainerPort(container_port=8080)],
        resources=client.V1ResourceRequirements(
            requests={"cpu": "50m", "memory": "32Mi"},
            limits={"cpu": "500m", "memory": "64Mi"},
        ),
    )
    template = client.V1PodTemplateSpec(
        metadata=client.V1ObjectMeta(labels={"app": "tutorial"}),
        spec=client.V1PodSpec(containers=[container]),
    )
    deployment = client.V1Deployment(
        api_version="apps/v1",
        kind="Deployment",
        metadata=client.V1ObjectMeta(name="tutorial"),
        spec=client.V1DeploymentSpec(replicas=3, template=template, selector={"matchLabels": {"app": "tutorial"}}),
    )
    answer = client.AppsV1Api().create_namespaced_deployment(namespace="default", body=deployment)
    print(f"created {answer.metadata.name} with {answer.spec.replicas} replicas")


if __name__ == "__main__":
    main()
