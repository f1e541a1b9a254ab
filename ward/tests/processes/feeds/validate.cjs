// Validates CSAF 2.0 documents by the strict schema and all mandatory tests, without the network.
// Usage: node validate.cjs FILE…; prints each error, and exits with 1 if there is one.
const { readFileSync } = require('node:fs');
const { pathToFileURL } = require('node:url');

const load = name =>
  import(pathToFileURL(require.resolve(`@secvisogram/csaf-validator-lib/${name}`)));

(async () => {
  const { default: validate } = await load('validate.js');
  const tests = Object.values(await load('basic.js'));
  for (const file of process.argv.slice(2)) {
    const result = await validate(tests, JSON.parse(readFileSync(file, 'utf8')));
    for (const test of result.tests.filter(it => !it.isValid)) {
      console.log(file, test.name, JSON.stringify(test.errors));
      process.exitCode = 1;
    }
  }
})();
