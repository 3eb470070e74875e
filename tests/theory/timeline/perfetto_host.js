// Perfetto's trace processor as its own user interface runs it, without a browser: requests from stdin, answers to stdout, as protobuf.
// node perfetto_host.js FOLDER, which holds engine_bundle.js and trace_processor.wasm.
const fs = require("fs"), path = require("path"), vm = require("vm");

process.on("uncaughtException", (e) => { console.error(String(e.message).slice(-500)); process.exit(1); });  // its stack quotes the program
class Read {  // what the worker of a page loads its program by
  open(_, name) { this.file = path.join(process.argv[2], path.basename(name)); }
  send() { this.response = fs.readFileSync(this.file); }
}
const quiet = { log() {}, warn() {}, error() {} };
const page = { console: quiet, setTimeout, TextDecoder, URL, Uint8Array, performance, WorkerGlobalScope: {}, XMLHttpRequest: Read, location: { href: "" } };
page.self = page;
vm.runInNewContext(fs.readFileSync(path.join(process.argv[2], "engine_bundle.js"), "utf8"), page);
const port = { postMessage: (bytes) => fs.writeSync(1, bytes) };
page.onmessage({ data: port });
setImmediate(() => port.onmessage({ data: new Uint8Array(fs.readFileSync(0)) }));  // once the program is there
