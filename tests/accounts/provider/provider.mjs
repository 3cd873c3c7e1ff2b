// An OpenID Connect provider on loopback, for tests. Its one argument is JSON: the directory of the installed
// modules, the port, the redirect URIs of the site, and optionally a certificate and its key.
//
// Any name signs in with any password. Tests also have two endpoints of their own:
//   POST /test/person  sets further claims of a subject
//   POST /test/token   signs any claims with one of the provider's keys
import { createPrivateKey, generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { json } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';

const { modules, port, redirects, certificate, key } = JSON.parse(process.argv[2]);
const { default: Provider } = await import(pathToFileURL(`${modules}/oidc-provider/lib/index.js`));

// Each start has new keys, as after a rotation.
// Node.js can hang while it exports a newly generated key as a JWK, so each key is imported from PEM.
const pem = { privateKeyEncoding: { type: 'pkcs8', format: 'pem' }, publicKeyEncoding: { type: 'spki', format: 'pem' } };
const newKey = (type, options) => createPrivateKey(generateKeyPairSync(type, { ...options, ...pem }).privateKey);
const keys = {
  RS256: { kid: randomUUID(), privateKey: newKey('rsa', { modulusLength: 2048 }) },
  ES256: { kid: randomUUID(), privateKey: newKey('ec', { namedCurve: 'P-256' }) },
};
const claimsOf = new Map();

const provider = new Provider(`${certificate ? 'https' : 'http'}://127.0.0.1:${port}`, {
  jwks: {
    keys: Object.entries(keys).map(([alg, { kid, privateKey }]) => ({ ...privateKey.export({ format: 'jwk' }), kid, alg })),
  },
  cookies: { keys: [randomUUID()] },
  clients: [
    { client_id: 'mucura', client_secret: 'client secret: +%&=', redirect_uris: redirects },
    {
      client_id: 'job',
      client_secret: 'job',
      redirect_uris: ['http://127.0.0.1/job'],
      id_token_signed_response_alg: 'ES256',
    },
  ],
  pkce: { required: (_, client) => client.clientId === 'mucura' },
  claims: {
    openid: ['sub'],
    email: ['email', 'email_verified'],
    profile: ['preferred_username', 'groups'],
    'wlcg.groups': ['wlcg.groups'],
  },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, preferred_username: sub, email: `${sub}@example.org`, email_verified: true, ...claimsOf.get(sub) }),
  }),
});

function token({ alg, claims, header }) {
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const message = `${encode({ alg, kid: keys[alg].kid, ...header })}.${encode(claims)}`;
  const signature = sign('sha256', Buffer.from(message), { key: keys[alg].privateKey, dsaEncoding: 'ieee-p1363' });
  return `${message}.${signature.toString('base64url')}`;
}

const serveProvider = provider.callback();

async function serve(request, response) {
  if (request.url === '/test/person') {
    const claims = await json(request);
    claimsOf.set(claims.sub, claims);
    response.end();
  } else if (request.url === '/test/token') {
    response.end(token(await json(request)));
  } else {
    await serveProvider(request, response);
  }
}

const server = certificate
  ? https.createServer({ cert: readFileSync(certificate), key: readFileSync(key) }, serve)
  : http.createServer(serve);
server.listen(port, '127.0.0.1');
