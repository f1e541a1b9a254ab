// Takes the README's screenshot: the overview of a running `ward demo --stay`.
//
//   WARD=PROGRAM WARD_HOME=DATA_DIR node demo-screenshot.cjs FOLDER

const path = require("node:path");
const support = require("./support.cjs");

const [folder] = process.argv.slice(2);

async function takeScreenshot({ browser }) {
  const running = await support.startConsole("--no-browser");
  const page = await support.newPage(browser);
  await page.goto(running.url);

  // The gateways' reports and the cases arrive after the page is first drawn.
  await page.getByRole("heading", { name: /^Refused/ }).waitFor();
  await page.locator('.attention [data-key="cases"]').waitFor();
  await page.locator(".drawing").getByText("ecg-files", { exact: true }).waitFor();

  await page.screenshot({ path: path.join(folder, "demo.png") });
}

support.run(takeScreenshot);
