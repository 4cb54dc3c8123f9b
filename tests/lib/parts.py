"""Selects the parts of the release tests, and reads their results. tests/release/README.md describes the rules.

Without a selection, every part is selected. The rows that tests/release/run must run go to standard output, and the plan
goes to standard error.
"""
import argparse
import collections
import fnmatch
import functools
import hashlib
import os
import re
import subprocess
import sys
from pathlib import Path, PurePosixPath

ROOT = Path(__file__).resolve().parents[2]
PARTS, PATHS, RESULTS = (f'tests/release/{name}.tsv' for name in ('parts', 'paths', 'results'))
RESULT_COLUMNS = ('part', 'commit', 'date', 'duration_s', 'result', 'detail', 'inputs')
LANES = ('alone', '1', '2')
EVERYTHING = '*'
# Messages name these scripts, and they name most other tests. Following them would tie every part to every test.
DISPATCHERS = {'scripts/test', 'scripts/check', 'scripts/deps'}


def git(*arguments):
    run = subprocess.run(['git', '-c', 'safe.directory=*', '-C', ROOT, *arguments], stdout=subprocess.PIPE, text=True)
    return run.stdout if run.returncode == 0 else sys.exit(f'git {arguments[0]} failed')


def git_paths(command, *arguments):
    return git(command, '-z', *arguments).split('\0')[:-1]


def parse_table(text):
    header, *rows = [line.split('\t') for line in text.splitlines() if line and not line.startswith('#')]
    return [collections.defaultdict(str, zip(header, row)) for row in rows]


def read_table(path):
    return parse_table((ROOT / path).read_text()) if (ROOT / path).exists() else []


@functools.cache
def parts():
    return {row['part']: row for row in read_table(PARTS)}


def parts_matching(pattern):
    return [name for name in parts() if fnmatch.fnmatchcase(name, pattern)]


@functools.cache
def files():
    """Maps each file of the checkout to the Git hash of its content, whether or not that is committed."""
    hashes = {line.split('\t', 1)[1]: line.split()[1] for line in git_paths('ls-files', '--stage')}
    for path in git_paths('ls-files', '--modified', '--others', '--exclude-standard'):
        hashes.pop(path, None)
        if (ROOT / path).is_file():
            content = (ROOT / path).read_bytes()
            hashes[path] = hashlib.sha1(b'blob %d\0' % len(content) + content).hexdigest()
    return hashes


def expand_braces(pattern):
    if not (match := re.search(r'\{([^{}]*)\}', pattern)):
        return [pattern]
    return [result for choice in match[1].split(',')
            for result in expand_braces(pattern[:match.start()] + choice + pattern[match.end():])]


@functools.cache
def compile_pattern(pattern):
    """A pattern with `*` names files in one directory. Any other names a file, or a directory with all but its README."""
    if pattern == EVERYTHING:
        return re.compile(r'(?!.*\.md$).*')
    if '*' in pattern:
        return re.compile(r'(?!.*/README\.md$)' + re.escape(pattern).replace(r'\*', '[^/]*'))
    return re.compile(re.escape(pattern) + r'(/(?!(.*/)?README\.md$).*)?')


def matches(pattern, paths):
    prefix = pattern.partition('*')[0]
    return {path for path in paths if path.startswith(prefix) and compile_pattern(pattern).fullmatch(path)} - {PARTS, PATHS, RESULTS}


@functools.cache
def files_matching(pattern):
    return matches(pattern, files())


def paths_in(text):
    """Returns the paths in a command or script. A directory such as tests/lib is a search path, not an input."""
    found = {path.rstrip('./') for path in re.findall(r'(?<![\w.-])(?:tests|scripts|examples|\.ci)/[\w./*-]+', text)}
    return {path for path in found if path in files() or path.count('/') > 1 or path.startswith('examples/')}


@functools.cache
def used_by(script):
    """Returns what a script names outside comments: paths, guides, and helpers by their file or module name."""
    is_script = script.endswith(('.sh', '.py')) or os.access(ROOT / script, os.X_OK)
    if not is_script or script in DISPATCHERS or script.startswith('examples/'):
        return set()
    text = re.sub(r'(?m)(^|\s)# .*|\A"""[\s\S]*?"""', '', (ROOT / script).read_text(errors='replace'))
    names = re.findall(r'[\w-]+\.(?:sh|py)\b', text) + [f'{name}.py' for name in re.findall(r'(?m)^(?:from|import) (\w+)', text)]
    helpers = {f'{directory}/{name}' for name in names for directory in (PurePosixPath(script).parent, 'tests/lib', 'scripts/lib')}
    guides = {f'docs/{page}' for page in re.findall(r'(?:how-to|getting-started)/[\w-]+\.md', text)}
    return (paths_in(text) - DISPATCHERS) | ((helpers | guides) & files().keys())


@functools.cache
def mapped_patterns():
    """Maps each part to its patterns in paths.tsv."""
    patterns = collections.defaultdict(set)
    for row in read_table(PATHS):
        for name in row['parts'].split():
            patterns[name].update(*map(expand_braces, row['paths'].split()))
    return patterns


@functools.cache
def patterns_of(name):
    """Returns a part's patterns in paths.tsv, and everything that its command and its mapped tests use, directly or through other scripts."""
    found, pending = set(), paths_in(parts()[name]['command']) | {pattern for pattern in mapped_patterns()[name] if pattern.startswith('tests/')}
    while pending:
        found |= pending
        pending = {path for pattern in pending for script in files_matching(pattern) for path in used_by(script)} - found
    return found | mapped_patterns()[name]


@functools.cache
def version():
    return re.search(r"\bversion: '(.*?)'", (ROOT / 'meson.build').read_text())[1]


@functools.cache
def inputs_of(name):
    """Returns a hash of what a result depends on. It includes the version, so that every part runs for every release."""
    paths = sorted(set().union(*map(files_matching, patterns_of(name))))
    text = '\n'.join([version(), parts()[name]['command'], *(f'{files()[path]} {path}' for path in paths)])
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def last_results(*tables):
    """Maps each part to its newest row. On the same date, the later table wins."""
    rows = sorted((row for table in tables for row in table), key=lambda row: row['date'])
    return {row['part']: row for row in rows}


@functools.cache
def results():
    return last_results(read_table(RESULTS), read_table(os.environ['RECORD']))


def state_of(name):
    """Returns passed, outdated, failed, interrupted or never-run."""
    row = results().get(name)
    if not row:
        return 'never-run'
    return 'outdated' if row['result'] == 'passed' and row['inputs'] != inputs_of(name) else row['result']


def changed_parts(base):
    """Maps the parts that the changes since the merge base with BASE need to the first path that selects each."""
    base = git('merge-base', base, 'HEAD').strip()
    changed = git_paths('diff', '--name-only', '--no-renames', base) + git_paths('ls-files', '--others', '--exclude-standard')
    commands = {row['part']: row['command'] for row in parse_table(git('show', f'{base}:{PARTS}'))}
    reasons = {}
    for name, part in parts().items():
        paths = sorted(path for pattern in patterns_of(name) - {EVERYTHING} for path in matches(pattern, changed))
        if paths or part['command'] != commands.get(name):
            reasons[name] = paths[0] if paths else 'its command'
    return reasons


def expected_minutes(name):
    """Returns the duration of the part's last run if that passed, and otherwise its budget."""
    row = results().get(name)
    return int(row['duration_s']) / 60 if row and row['result'] == 'passed' else int(parts()[name]['minutes'])


def total_minutes(names, minutes):
    lanes = {lane: sum(minutes(name) for name in names if parts()[name]['lane'] == lane) for lane in LANES}
    return round(lanes.pop('alone') + max(lanes.values()))


def select(arguments):
    """Maps the selected parts to the reason for each, if there is one."""
    if arguments.changed:
        return changed_parts(arguments.changed)
    for pattern in arguments.part:
        if not parts_matching(pattern):
            sys.exit(f"no part matches '{pattern}': see scripts/test release --list")
    return {name: '' for pattern in arguments.part or ['*'] for name in parts_matching(pattern)}


def plan(arguments):
    reasons = select(arguments)
    names = [name for name in reasons if not arguments.resume or state_of(name) != 'passed']
    output = sys.stdout if arguments.plan else sys.stderr
    for name in names if arguments.plan or arguments.changed else []:
        print(f'{name:21} {max(1, round(expected_minutes(name))):3} min  {state_of(name):11} {reasons[name]}'.rstrip(), file=output)
    skipped = f' Skipping {len(reasons) - len(names)} that passed and have not changed.' if len(names) < len(reasons) else ''
    minutes = max(1, total_minutes(names, expected_minutes))
    print(f'Parts to run: {len(names)}, in about {minutes} min after the build.' if names else 'No part needs to run.', skipped,
          sep='', file=output)
    for name in [] if arguments.plan else names:
        print(name, parts()[name]['minutes'], parts()[name]['lane'], inputs_of(name), parts()[name]['command'], sep='\t')


def print_status():
    for name in parts():
        row = results().get(name, collections.defaultdict(str))
        duration = row['duration_s'] and row['duration_s'] + ' s'
        print(f"{name:21} {state_of(name):11} {row['commit']:9} {row['date'][:10]:10} {duration:>7} {row['detail']}".rstrip())
    print(', '.join(f'{count} {state}' for state, count in collections.Counter(map(state_of, parts())).most_common()))


def save():
    """An interrupted run has no result, so it does not replace one."""
    rows = last_results(read_table(RESULTS), [row for row in read_table(os.environ['RECORD']) if row['result'] != 'interrupted'])
    lines = [RESULT_COLUMNS] + [[rows[name][column] or '-' for column in RESULT_COLUMNS] for name in sorted(rows.keys() & parts().keys())]
    (ROOT / RESULTS).write_text(''.join('\t'.join(line) + '\n' for line in lines))
    print(f'{RESULTS} has a result for {len(lines) - 1} of {len(parts())} parts.')


def print_summary():
    """A part may have failed, but only with the current inputs, and only if docs/known-issues.md has a row for it."""
    known = re.findall(r'(?m)^\| `([\w-]+)` \|', (ROOT / 'docs/known-issues.md').read_text().partition('## Release tests')[2].split('\n## ')[0])
    failed = [name for name in parts() if name in known and state_of(name) == 'failed' and results()[name]['inputs'] == inputs_of(name)]
    if missing := [name for name in parts() if state_of(name) != 'passed' and name not in failed]:
        sys.exit(f"these parts have not passed on this version with their current inputs: {' '.join(missing)}")
    rows = [results()[name] for name in parts()]
    dates = sorted(row['date'][:10] for row in rows)
    print(f'Version {version()} passed {len(rows) - len(failed)} of the {len(rows)} parts of the release tests, from {dates[0]} to {dates[-1]}.')
    print(f"Commits tested: {', '.join(sorted({'`' + row['commit'] + '`' for row in rows}))}.")
    if failed:
        print(f"These parts have [known failures](known-issues.md#release-tests): {', '.join(f'`{name}`' for name in failed)}.")


def main():
    reports = {'--list': lambda: print(*parts(), sep='\n'), '--status': print_status, '--save': save, '--summary': print_summary}
    if len(sys.argv) == 2 and sys.argv[1] in reports:
        return reports[sys.argv[1]]()
    parser = argparse.ArgumentParser(allow_abbrev=False, add_help=False, prog='scripts/test release', usage=(
        f"%(prog)s [PART... | --changed [BASE]] [--resume] [--plan]\n       %(prog)s {' | '.join(reports)}"))
    parser.add_argument('part', nargs='*')
    parser.add_argument('--changed', nargs='?', const='main')
    parser.add_argument('--resume', action='store_true')
    parser.add_argument('--plan', action='store_true')
    arguments = parser.parse_intermixed_args()
    if arguments.part and arguments.changed:
        parser.error('name parts or use --changed, but not both')
    plan(arguments)


if __name__ == '__main__':
    main()
