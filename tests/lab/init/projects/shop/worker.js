// Runs until it is stopped.
const work = () => process.stdout.write("working\n");
work();
setInterval(work, 60_000);
