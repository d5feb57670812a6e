// Child processes are spawned from `process.execPath`, which this machine cannot run without the loader or emulator in the wrapper.
process.execPath = process.env.HOLDFAST_TEST_WRAPPER;
