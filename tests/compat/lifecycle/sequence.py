"""The language of sequences (README.md), and the nodes and objects that a sequence has asked for."""
import copy
from collections import namedtuple
from dataclasses import dataclass, field
from pathlib import Path

HOST = 'kubernetes.io/hostname'
ZONES = {'n1': 'a', 'n2': 'a', 'n3': 'b', 'n4': 'b', 'n5': 'c'}
NODE_VERBS = {'label', 'taint', 'untaint', 'cordon', 'uncordon', 'drain', 'add', 'lose'}
TEMPLATE_OPTIONS = set('v image size cpu memory port on disk in notin prefer node apart beside avoid spread softspread '
                       'tolerate priority gate scheduler'.split())

Action = namedtuple('Action', 'verb name argument options')


def parse(step):
    """Returns the actions of a step."""
    def value(text):
        return int(text) if text.isdigit() else {'true': True, 'false': False}.get(text, text)
    actions = []
    for words in map(str.split, step.split(';')):
        plain = [word for word in words if '=' not in word] + [None, None]
        pairs = (word.split('=') for word in words if '=' in word)
        actions.append(Action(*plain[:3], {key: value(text) for key, text in pairs}))
    return actions


def scripted():
    """Returns the steps of each sequence in sequences.txt, by name."""
    sequences, kinds, title = {}, [], ''
    for line in (Path(__file__).parent / 'sequences.txt').read_text().splitlines():
        if line.startswith(' '):
            for kind in kinds:
                sequences.setdefault(f'{kind}-{title}', []).append(line.strip().replace('KIND', kind))
        elif line and not line.startswith('#'):
            title, *kinds = line.replace(':', '').split()
    return sequences


@dataclass
class Node:
    labels: dict
    taint: str = None
    cordoned: bool = False


@dataclass
class Object:
    kind: str
    spec: dict
    template: dict
    previous: dict = None


def new_node(name):
    return Node({HOST: name, 'zone': ZONES[name]})


@dataclass
class Model:
    nodes: dict = field(default_factory=lambda: {name: new_node(name) for name in ('n1', 'n2', 'n3')})
    objects: dict = field(default_factory=dict)
    templates: dict = field(default_factory=dict)  # By name and version. These and `kinds` outlive their objects.
    kinds: dict = field(default_factory=dict)

    def after(self, actions):
        """Returns a new model. Raises KeyError if an action names something that does not exist."""
        model = Model(*({key: copy.copy(item) for key, item in part.items()} for part in vars(self).values()))
        for action in actions:
            if action.verb in NODE_VERBS:
                model.change_node(*action)
            elif action.verb not in ('wait', 'compare'):
                model.change_object(*action)
        return model

    def change_node(self, verb, name, argument, options):
        if verb == 'add':
            self.nodes[name] = new_node(name)
        node = self.nodes[name]
        node.labels = {**node.labels, **options}
        if verb == 'lose':
            del self.nodes[name]
        elif verb in ('taint', 'untaint'):
            node.taint = argument
        elif verb in ('cordon', 'uncordon', 'drain'):
            node.cordoned = verb != 'uncordon'

    def change_object(self, verb, name, argument, options):
        template = {'v': 1, **{key: value for key, value in options.items() if key in TEMPLATE_OPTIONS}}
        if verb == 'create':
            self.objects[name], self.kinds[name] = Object(argument, {}, template), argument
        item = self.objects[name]
        item.spec = {**item.spec, **{key: value for key, value in options.items() if key not in TEMPLATE_OPTIONS}}
        if verb == 'edit':
            item.previous, item.template = item.template, template
        elif verb == 'undo' and item.previous:
            item.previous, item.template = item.template, item.previous
        elif verb == 'delete':
            del self.objects[name]
        self.templates[name, item.template['v']] = item.template
