// Usage: browse.cjs LINK DEVICE. Opens a link for the console in Chromium, waits until the list of
// devices has that one, and prints who is logged in.

const { chromium } = require("playwright-core");

async function browse(link, device) {
  const browser = await chromium.launch({ executablePath: "/usr/bin/chromium" });
  // A person would compare the fingerprint, and accept the warning.
  const page = await browser.newPage({ ignoreHTTPSErrors: true });

  await page.goto(link);
  await page.getByRole("button", { name: "Open the console" }).click();
  await page.getByRole("link", { name: "Devices", exact: true }).first().click();
  await page.getByRole("link", { name: device }).first().waitFor();

  console.log(await page.locator("#identity").innerText());
  await browser.close();
}

browse(...process.argv.slice(2));
