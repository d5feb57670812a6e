// An addon that stores nothing. Its `get` and `set` only pass strings between JavaScript and native code, so
// they measure the overhead of a native call.
#include <napi.h>

#include <string>

namespace {

// Larger than each key and value of the benchmark.
constexpr size_t kBufferBytes = 128;

std::string reply;

// `Napi::String::Utf8Value` would scan the string twice and allocate memory, which a fast addon avoids.
void Receive(const Napi::Value& text) {
  char bytes[kBufferBytes];
  const napi_status status = napi_get_value_string_latin1(text.Env(), text, bytes, kBufferBytes, nullptr);
  NAPI_THROW_IF_FAILED_VOID(text.Env(), status);
}

// Sets the string that each later `get` returns.
void ReplyWith(const Napi::CallbackInfo& info) { reply = info[0].As<Napi::String>(); }

Napi::Value Get(const Napi::CallbackInfo& info) {
  Receive(info[0]);
  // `Napi::String::New` would decode UTF-8, while Latin-1 is only copied.
  napi_value value = nullptr;
  const napi_status status = napi_create_string_latin1(info.Env(), reply.data(), reply.size(), &value);
  NAPI_THROW_IF_FAILED(info.Env(), status, Napi::Value());
  return Napi::Value(info.Env(), value);
}

void Set(const Napi::CallbackInfo& info) {
  Receive(info[0]);
  Receive(info[1]);
}

Napi::Object Load(Napi::Env env, Napi::Object exports) {
  exports.Set("replyWith", Napi::Function::New<ReplyWith>(env));
  exports.Set("get", Napi::Function::New<Get>(env));
  exports.Set("set", Napi::Function::New<Set>(env));
  return exports;
}

}  // namespace

NODE_API_MODULE(floor, Load)
