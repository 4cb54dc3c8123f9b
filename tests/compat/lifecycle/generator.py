"""Generates a sequence from a seed. Its main workload is w, which may have a neighbor b, a budget p and an autoscaler h."""
import random

from sequence import ZONES, Model, parse

STEPS = 12
KINDS = 'deploy sts ds deploy job sts deploy rs deploy ds sts deploy rc job deploy'.split()
SCALABLE, REVISED = ('deploy', 'sts', 'rs', 'rc'), ('deploy', 'sts', 'ds')
ROLLING = 'strategy=RollingUpdate surge={} unavailable={}'.format
STRATEGIES = {
    'deploy': [ROLLING(1, 0), ROLLING(0, 1), ROLLING(2, 1), ROLLING('50%', '50%'), ROLLING('100%', 0), 'strategy=Recreate'],
    'ds': [ROLLING(1, 0), ROLLING(0, 1), ROLLING(0, 2), ROLLING('50%', 0), 'strategy=OnDelete'],
    'sts': [*(f'strategy=RollingUpdate partition={n}' for n in (0, 0, 1, 2, 3)), 'strategy=OnDelete'],
}


class Generator:
    def __init__(self, seed):
        self.random, self.kind = random.Random(seed), KINDS[seed % len(KINDS)]
        self.model, self.version, self.spare_nodes, self.has_lost = Model(), 0, ['n5', 'n4'], False
        self.is_crowded = self.random.random() < 0.35  # Pods compete for nodes.
        self.is_ordered = self.random.random() < 0.6  # Pods rank all nodes, which leaves a scheduler little choice.

    def pick(self, *choices):
        return self.random.choice(choices)

    def maybe(self, chance, *choices):
        return self.pick(*choices) if self.random.random() < chance else ''

    def node(self):
        return self.pick(*self.model.nodes)

    def template(self, broken=0.0):
        self.version += 1
        words = [f'v={self.version}',
                 self.maybe(0.45, f'on={self.node()}', 'disk=ssd', 'disk=ssd', f'notin={self.node()}', f'in={self.node()},n4'),
                 self.maybe(0.25, 'tolerate=all', 'tolerate=NoSchedule', 'tolerate=86400'),
                 self.maybe(broken, *3 * ['image=unready', 'cpu=64000'], 'gate=true', 'scheduler=other')]
        if self.is_ordered:
            words.append('prefer=' + ','.join(self.random.sample(sorted(ZONES), len(ZONES))))
        elif self.kind != 'ds':
            words.append(self.maybe(0.3, 'avoid=w', 'softspread=w:zone'))
        if self.is_crowded:
            rules = [] if self.kind == 'ds' else ['apart=w', 'apart=w:zone', 'apart=b', 'beside=b', 'spread=w', 'spread=w:zone']
            words += [self.pick('size=1', 'size=2', 'size=2', 'size=3', 'memory=4096', 'port=8080', *rules),
                      self.maybe(0.5, 'priority=high', 'priority=high', 'priority=polite')]
        return ' '.join(words)

    def create(self):
        options = self.maybe(0.5, *STRATEGIES.get(self.kind, ['']))
        if self.kind == 'sts':
            options += f' {self.maybe(0.4, "policy=Parallel")} {self.maybe(0.1, "start=1")}'
        if self.kind == 'job':
            options = f'backoff={self.pick(0, 2, 2, 2)} ' + self.maybe(0.7, 'completions=5', 'completions=3 mode=Indexed')
        return f'label {self.node()} disk=ssd; create w {self.kind} replicas={self.pick(1, 2, 3, 4)} {options} {self.template()}'

    # Each of these returns a step, or a false value if it does not apply now.

    def edit(self):
        return self.kind != 'job' and f'edit w {self.template(broken=0.35)}'

    def undo(self):
        return self.model.objects['w'].previous and 'undo w'

    def scale(self):
        return self.kind != 'ds' and f'{"set" if self.kind == "job" else "scale"} w replicas={self.pick(0, 1, 2, 2, 3, 3, 4, 5)}'

    def strategy(self):
        return self.kind in REVISED and 'set w ' + self.pick(*STRATEGIES[self.kind], 'minready=1', 'history=0')

    def pause(self):
        field = {'deploy': 'paused', 'job': 'suspend'}.get(self.kind)
        return field and f'set w {field}={"false" if self.model.objects["w"].spec.get(field) else "true"}'

    def disrupt(self):
        return self.pick('kill w', 'kill w last', 'kill w all', 'evict w')

    def budget(self):
        if 'p' in self.model.objects:
            return self.pick('delete p', 'evict w', f'drain {self.node()}')
        return self.kind in SCALABLE and 'create p pdb ' + self.pick('min=1', 'min=2', 'min=50%', 'unavailable=0', 'unavailable=1')

    def autoscaler(self):
        low = self.pick(1, 2, 3)
        limits = f'min={low} max={low + self.pick(0, 1, 2)}'
        return self.pick('delete h', f'set h {limits}') if 'h' in self.model.objects else self.kind in SCALABLE and f'create h hpa {limits}'

    def neighbor(self):
        if 'b' in self.model.objects:
            return self.maybe(0.3, 'delete b')
        self.version += 1
        options = f'v={self.version} on={self.node()} ' + ('size=2 priority=low' if self.is_crowded else '')
        return self.pick(*4 * [f'create b deploy replicas=2 {options}'], *2 * [f'create b pod {options}'],
                         f'create b cron {options}; wait 65; set b suspend=true')

    def label(self):
        name = self.node()
        return f'label {name} disk={"hdd" if self.model.nodes[name].labels.get("disk") == "ssd" else "ssd"}'

    def restrict(self):
        name = self.node()
        taints = [] if self.model.nodes[name].taint else ['NoSchedule', 'NoExecute', 'NoExecute', 'PreferNoSchedule']
        return self.pick(f'cordon {name}', f'drain {name}', f'drain {name}', *(f'taint {name} {effect}' for effect in taints))

    def restore(self):
        steps = [f'{"untaint" if node.taint else "uncordon"} {name}' for name, node in self.model.nodes.items() if node.taint or node.cordoned]
        return steps and self.pick(*steps)

    def add(self):
        return self.spare_nodes and f'add {self.spare_nodes.pop()}'

    def lose(self):
        """The client uses n1, and a second loss could cost the majority that StatefulSets need."""
        had_lost, self.has_lost = self.has_lost, True
        return not had_lost and f'lose {self.pick(*list(self.model.nodes)[1:])}'


def generate(seed):
    generator, steps = Generator(seed), []
    weights = {'edit': 9, 'undo': 2, 'scale': 4, 'strategy': 2, 'pause': 3, 'disrupt': 3, 'budget': 2, 'autoscaler': 1.5,
               'neighbor': 5 if generator.is_crowded else 1, 'label': 1.5, 'restrict': 4, 'restore': 4, 'add': 1.5, 'lose': 2}
    while len(steps) < STEPS:
        step = getattr(generator, generator.random.choices(list(weights), weights.values())[0] if steps else 'create')()
        if step:
            steps.append(' '.join(step.split()).replace(' ;', ';'))
            generator.model = generator.model.after(parse(step))
    return steps
