"""Prints what a script can see of a release: shapes.py LAUNCHER SCRATCH

One line for each exit code and HTTP status, and for each key of each JSON answer with its type. Commands and routes that the
release does not have print nothing. The files *.shapes beside this script are its output."""
import json, os, shutil, subprocess, sys, time, urllib.error, urllib.request

os.chdir(sys.argv[2])
SERVER_WAS_SLOW = '"volume_mounts": []'
TYPES = {dict: 'object', list: 'array', str: 'string', int: 'number', float: 'number', bool: 'boolean', type(None): 'null'}


def shape(value, path=''):
    yield f'{path or "."} {TYPES[type(value)]}'
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from shape(inner, f'{path}.{key}')
    elif isinstance(value, list):
        for inner in value:
            yield from shape(inner, path + '[]')


def show(what, code, text):
    lines = {f'ends with {code}'}
    while text.startswith(('{', '[', '"')):
        value, end = json.JSONDecoder().raw_decode(text)
        lines.update(shape(value))
        text = text[end:].lstrip()
    if not what.startswith('device list'):
        # Other answers have this key only if somebody has just asked for it.
        lines = {line for line in lines if '.devices[].used_bytes' not in line}
    for line in sorted(lines):
        print(f'{what}: {line}', flush=True)


def run(line, tries=10):
    ran = subprocess.run([sys.argv[1], *line.split()], capture_output=True, text=True, timeout=120)
    return run(line, tries - 1) if tries and ran.returncode == 0 and SERVER_WAS_SLOW in ran.stdout else ran


def cairn(line, wrong=False, **values):
    ran = run(line.format(**values))
    print(ran.stderr, end='', file=sys.stderr)
    if wrong or ran.returncode != 2:
        show(line, ran.returncode, ran.stdout)
    return ran.stdout


def fetch(line, token=None):
    method, path = line.format(dir=os.path.abspath('m')).split()
    request = urllib.request.Request(f'http://{address}{path}', method=method, headers={'Authorization': f'Bearer {token}'})
    try:
        answer = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120)
    except urllib.error.HTTPError as refusal:
        answer = refusal
    return answer.status, answer.read().decode()


def http(line, token=None, tries=10):
    code, text = fetch(line, token)
    if tries and line == 'GET /status' and SERVER_WAS_SLOW in text:
        http(line, token, tries - 1)
    elif code != 404 or not token:
        show(line, code, text)


def until(condition):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.2)


subprocess.run('truncate -s 256M meta data'.split(), check=True)
cairn('mkfs --json -Q 0,127.0.0.1,12345 meta data')
cairn('quorum move --json 0,127.0.0.2,12345 meta data')
cairn('status --json --state none')
cairn('down --state none')
cairn('df --no-such-option', wrong=True)
cairn('df missing')
cairn('up --state state --meta-size 1G --data-size 1G m')
for name in 'm/file', 'm/away', 'm/edited':
    with open(name, 'w') as file:
        file.write('contents')
cairn('sync m')
address = json.loads(cairn('status --json --state state'))['http']
for command in 'df m', 'stat -s crtime m/file', 'fiemap m/file', 'walk-inodes meta_seq 0 -1 m', 'check m', 'resize m', 'statfs m', 'upgrade m':
    cairn(command + ' --json')
away = json.loads(cairn('stat --json m/away'))
cairn('ino-path --json {ino} m', **away)
cairn('get-referring-entries --json {ino} m', **away)

if cairn('usage --json m'):
    for name, value in ('totl.sum.1.2.3', b'5'), ('indx.place.1.2', b''), ('srch.found', b'1'):
        os.setxattr('m/file', 'cairn.' + name, value)
    cairn('quota set --user 1234 --files 5 m')
    for command in ('quota list m', 'usage --user 0 -p m', 'changes --since 0 m', 'find m', 'get-attr-x m/file', 'retain --show m/file',
                    'read-xattr-totals -p m', 'read-xattr-index 0 255 -p m', 'tier status m', 'undelete --list m'):
        cairn(command + ' --json')
    cairn('release -V {data_version} m/away', **away)
    reader = subprocess.Popen(['dd', 'iflag=direct', 'bs=4K', 'if=' + os.path.abspath('m/away')], stderr=subprocess.DEVNULL)
    until(lambda: run('data-waiting --json -p m').stdout)
    cairn('data-waiting --json -p m')
    cairn('data-wait-err --json -I {ino} -E 5 -p m', **away)
    reader.wait(60)

# The release whose JSON that variable brings back had none of these.
if 'CAIRN_JSON' not in os.environ and cairn('snapshot create --json then m'):
    with open('m/edited', 'a') as file:
        file.write(' and more')
    for command in 'snapshot diff then m/edited', 'versions m/edited', 'snapshot restore --dry-run then m/edited', 'snapshot restore --no-snapshot then m/edited':
        cairn(command + ' --json')
    for command in ('snapshot list m', 'snapshot schedule --daily 0 m', 'snapshot delete then m', 'sum m/file', 'scrub start --wait m',
                    'scrub status m', 'scrub stop m', 'search-xattrs cairn.srch.found -p m', 'bench -n 10 -m 1 -r 1 m', 'audit m/file', 'copies m',
                    'device list m', 'scrub schedule m'):
        cairn(command + ' --json')
    until(lambda: '"last_scrub"' in fetch('GET /status')[1])
    if '--point' in run('tier run --help').stdout:
        bucket = os.path.abspath('bucket')
        os.remove('m/away')
        cairn('tier add cold {bucket} m', bucket=bucket)
        cairn('tier run --once --point cold m')
        cairn('tier status --all m --json')
        cairn('tier verify cold m --json')
        until(lambda: '"point_sec"' in fetch('GET /status')[1])
    if 'pull' in run('mirror --help').stdout:
        os.mkdir('m/served')
        shutil.copy('m/file', 'm/served')
        served = os.path.abspath('m/served')
        with open('ssh', 'w') as file:
            file.write(f'exec {sys.argv[1]} mirror serve {served}')
        os.chmod('ssh', 0o755)
        cairn('up --state far-state --meta-size 1G --data-size 1G far')
        cairn('mirror pull --json --name far --ssh ./ssh a:{served} far/copy', served=served)
        for command in 'mirror status far', 'mirror status m', 'mirror verify --ssh ./ssh far/copy':
            cairn(command + ' --json')
        for command in 'mirror promote --dry-run far/copy', 'mirror promote far/copy', 'mirror forget far m':
            cairn(command)
        cairn('compare --json m/served far/copy')
        cairn('down --state far-state')
    if 'revoke' in run('client --help').stdout:
        cairn('up --state keyed-state --listen 127.0.44.20:23440 --data-size 256M keyed')
        for command in 'client add --read-only reader keyed', 'client list keyed', 'client revoke reader keyed':
            cairn(command + ' --json')
        cairn('down --state keyed-state')
        events = json.loads(run('status --events --json --state state').stdout)['events']
        show('events of status --events --json', 0, json.dumps(events))
    if 'hold' in run('snapshot --help').stdout:
        cairn('up --state held-state --meta-size 256M --data-size 256M held')
        with open('held/file', 'wb') as file:
            file.write(b'x' * 10000)
        for command in 'upgrade --format 6 held', 'snapshot create one held', 'snapshot create two held', 'snapshot hold one held':
            cairn(command + ' --json')
        cairn('snapshot delete one held')
        os.remove('held/file')
        for command in ('snapshot restore --no-snapshot one held/file', 'snapshot release one held',
                        'snapshot delete --dry-run one two held', 'snapshot delete one two held'):
            cairn(command + ' --json')
        # Whether the lists have rows depends on the moment.
        top = run('top --once --json held')
        show('top --once --json held', top.returncode, json.dumps({key: [] for key in json.loads(top.stdout)}))
        cairn('down --state held-state')

until(lambda: json.loads(fetch('GET /history')[1])['rows'])
for route in 'GET /', 'GET /metrics', 'GET /status', 'GET /health', 'GET /ready', 'GET /history', 'GET /none', 'GET /sync', 'POST /mount':
    http(route)
with open('state/token') as file:
    token = file.read().strip()
for route in ('sync', 'check', 'resize', 'resize?data=x', 'fence?rid=1', 'slots?do=remove&slot=0', 'upgrade', 'scrub?do=status',
              'unmount?dir={dir}', 'mount?dir={dir}', 'stop'):
    http('POST /' + route, token)
