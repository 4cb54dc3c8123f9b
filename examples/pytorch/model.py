"""The model and its data. It decides whether a point lies inside the unit circle."""

import torch


def build(width):
    return torch.nn.Sequential(torch.nn.Linear(2, width), torch.nn.ReLU(), torch.nn.Linear(width, 2))


def sample(count, generator=None):
    """Returns random points and their labels."""
    points = torch.randn(count, 2, generator=generator)
    return points, (points.norm(dim=1) < 1).long()


def accuracy(network):
    """Tests every model on the same points, so that the results are comparable."""
    points, labels = sample(2000, torch.Generator().manual_seed(0))
    return (network(points).argmax(dim=1) == labels).float().mean().item()
