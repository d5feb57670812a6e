const { Redis } = require('ioredis');

const url = process.env.REDIS_URL;
exports.redis = new Redis(url);
exports.bullmqOptions = { connection: { url } };
exports.nodeRedisOptions = { url };
exports.close = () => exports.redis.quit();
