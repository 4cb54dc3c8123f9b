"""Names and addresses change for good. There is nothing to repair: the cluster has to recover by itself."""
import faults
import journal


def _some(cluster, random):
    return random.sample(cluster.members(), random.randint(2, len(cluster.members())))


def _rotated(nodes, attribute):
    return {node: getattr(other, attribute) for node, other in zip(nodes, nodes[1:] + nodes[:1])}


def _assign(attribute, values):
    for node, value in values.items():
        journal.detail(f'the {attribute} of {node.machine} changes from {getattr(node, attribute)} to {value}')
        setattr(node, attribute, value)


def _boot_with(cluster, random, attribute, values):
    for _ in faults.power_cut(cluster, random, list(values), is_slow=False):
        _assign(attribute, values)


def _new_name(node, random):
    return f'{node.machine}x{random.getrandbits(16):04x}'


def new_address(cluster, random):
    """DHCP assigns another address, at a boot or while the node runs."""
    node, used = cluster.pick(random, cluster.members()), [other.address for other in cluster.nodes]
    address = random.choice([address for number in range(150, 250) if (address := f'10.77.0.{number}') not in used])
    if random.random() < 0.5:
        _boot_with(cluster, random, 'address', {node: address})
    else:
        _assign('address', {node: address})
        node.apply_address()


def swapped_addresses(cluster, random):
    _boot_with(cluster, random, 'address', _rotated(_some(cluster, random), 'address'))


def new_hostname(cluster, random):
    node = cluster.pick(random, cluster.members())
    _boot_with(cluster, random, 'hostname', {node: _new_name(node, random)})


def swapped_hostnames(cluster, random):
    _boot_with(cluster, random, 'hostname', _rotated(_some(cluster, random), 'hostname'))


def _rename(cluster, names):
    """Restarts the agents with another --name."""
    cluster.copies.forbid_loss('a change of names')
    with cluster.copies.polling:  # Until the nodes agree, a report could be attributed to the wrong one.
        for node in names:
            node.stop_agent()
        _assign('name', names)
        for node in names:
            node.has_name_flag = True
            node.start_agent()
        cluster.recover()


def new_name(cluster, random):
    node = cluster.pick(random, cluster.members())
    _rename(cluster, {node: _new_name(node, random)})


def swapped_names(cluster, random):
    _rename(cluster, _rotated(_some(cluster, random), 'name'))
