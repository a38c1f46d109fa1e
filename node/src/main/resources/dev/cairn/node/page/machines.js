// One row for each machine, with a mark for each disk. The node has judged and ordered them: see dev.cairn.node.cluster.MachineRows.
import {fill, folded, keyed, part} from './dom.js';
import {bytes, counted, few, seconds} from './format.js';

/**
 * The messages of cluster.proto and activity.proto, as far as this file reads them.
 * @typedef {{nr: number, mark: string}} Disk
 * @typedef {{node: string, member: boolean, health: string, state: string, disks: Disk[], notes: string[]}} Machine
 * @typedef {{node: string, has_server: boolean}} Slot
 * @typedef {{node: string, bytes: number, unconfirmed: boolean}} Deleted
 * @typedef {{waited_millis: number, waiting_nodes: string[], holding_nodes: string[]}} LockWait
 * @typedef {{address: string, protocols: string[], holder: string, gateways: {node: string, state: string}[]}} SharedAddress
 * @typedef {{deleted: Deleted[], lock_waits: LockWait[]}} FilesInUse
 * @typedef {{machines?: Machine[], slots: Slot[], files_in_use?: FilesInUse, shared_address?: SharedAddress}} Cluster
 * @typedef {(node: string) => import('./dom.js').Child[]} Details
 */

const CLIENTS_SHOWN = 4, ONE_COLUMN_MAX = 8;

/**
 * Colour alone would not do for every reader.
 * @type {Record<string, string>}
 */
const SIGNS = {in: '', ailing: '!', removing: '\u2212', out: '\u00d7', unknown: '?'};

/**
 * @param {string} name
 * @param {string} title
 */
function mark(name, title) {
  return Object.assign(part('span', 'disk ' + name, SIGNS[name]), {title});
}

/**
 * @param {Machine} machine
 * @param {Cluster} cluster
 * @param {Details} details
 */
function row(machine, cluster, details) {
  const hasServer = machine.node && cluster.slots.some(slot => slot.has_server && slot.node === machine.node);
  const summary = part('summary', '', part('b', '', machine.node || 'metadata and data'),
      part('span', 'state ' + machine.health, machine.state.replace('-', ' ')),
      machine.member && part('span', 'disks', ...machine.disks.map(disk => mark(disk.mark, `device ${disk.nr}: ${disk.mark}`))),
      hasServer && part('span', 'tag', 'server'),
      machine.node && machine.node === cluster.shared_address?.holder && part('span', 'tag', cluster.shared_address.address),
      machine.notes.length && part('span', 'note', machine.notes.join('; ')));
  return keyed(machine.node, part('details', machine.health === 'ok' ? 'machine' : 'machine fault', summary, ...details(machine.node)));
}

/**
 * @param {Cluster} cluster
 * @param {Details} details of one machine, for a reader who opens its row
 */
export function drawMachines(cluster, details) {
  const all = cluster.machines ?? [], members = all.filter(machine => machine.member), clients = all.filter(machine => !machine.member);
  /** @param {Machine[]} machines */
  const rows = machines => part('div', machines.length > ONE_COLUMN_MAX ? 'machines many' : 'machines',
      ...machines.map(machine => row(machine, cluster, details)));
  const marks = members.flatMap(machine => machine.disks.map(disk => disk.mark));
  fill('marks', Object.keys(SIGNS).filter(name => marks.includes(name)).map(name =>
      part('span', '', mark(name, name), ` ${counted(marks.filter(one => one === name).length, 'disk')} ${name}`)));
  const faulty = clients.filter(client => client.health !== 'ok').length;
  const shown = clients.length <= CLIENTS_SHOWN ? clients.length : Math.min(faulty, CLIENTS_SHOWN);
  const states = [...new Set(clients.map(client => client.state))]
      .map(state => `${clients.filter(client => client.state === state).length} ${state.replace('-', ' ')}`);
  fill('machines', [rows(members), cluster.shared_address && part('p', 'note', sharedAddress(cluster.shared_address)),
    clients.length && part('h3', '', 'Clients ', part('span', 'note', states.join(', '))),
    rows(clients.slice(0, shown)), shown < clients.length
        && folded('clients', counted(clients.length - shown, shown ? 'more client' : 'client'), rows(clients.slice(shown))),
    ...filesInUse(cluster).map(text => part('p', 'note', text, ' See ', part('code', '', 'cairn top')))]);
}

/** @param {SharedAddress} shared */
function sharedAddress(shared) {
  const standbys = shared.gateways.filter(gateway => gateway.state === 'standby').map(gateway => gateway.node);
  return `The shared address ${shared.address} is on ${shared.holder || 'no machine'}, `
      + `and ${standbys.length ? few(standbys) : 'no other machine'} could take it.`;
}

/** @param {Cluster} cluster */
function filesInUse(cluster) {
  const {deleted = [], lock_waits: waits = []} = cluster.files_in_use ?? {};
  const holders = deleted.map(held => `${bytes(held.bytes)} ${held.unconfirmed ? 'perhaps on' : 'on'} ${held.node}`);
  return [...holders.length ? [`Deleted files that are still open keep ${few(holders)}.`] : [],
    ...waits.map(wait => `Programs on ${few(wait.waiting_nodes)} have waited up to ${seconds(wait.waited_millis)} for a file lock`
        + (wait.holding_nodes.length ? ` of ${few(wait.holding_nodes)}.` : '.'))];
}
