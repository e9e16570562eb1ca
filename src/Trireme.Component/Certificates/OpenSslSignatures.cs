using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Trireme.Component.Certificates;

/// <summary>Signatures that .NET lacks, from the OpenSSL that it already uses: Ed25519, and RSA-PSS with any salt.</summary>
public static unsafe partial class OpenSslSignatures
{
    /// <summary>Identifies both the key type and the signature algorithm (RFC 8410).</summary>
    public const string Ed25519Oid = "1.3.101.112";

    private const string Library = "libcrypto.so.3";
    private const int Ed25519Nid = 1087;
    private const int PssPadding = 6;

    /// <summary>Derives the public key of a 32-byte private key.</summary>
    /// <exception cref="CryptographicException">OpenSSL refuses Ed25519.</exception>
    public static byte[] Ed25519PublicKey(byte[] seed)
    {
        using var operation = new Operation(NewPrivateKey(Ed25519Nid, 0, seed, seed.Length));
        var key = new byte[32];
        nint length = key.Length;
        return GetPublicKey(operation.Key, key, ref length) == 1 ? key : throw Failure();
    }

    /// <summary>Signs with a 32-byte private key.</summary>
    /// <exception cref="CryptographicException">OpenSSL refuses Ed25519.</exception>
    public static byte[] SignEd25519(byte[] seed, ReadOnlySpan<byte> data)
    {
        using var operation = new Operation(NewPrivateKey(Ed25519Nid, 0, seed, seed.Length));
        var signature = new byte[64];
        nint length = signature.Length;
        var isSigned =
            SignInit(operation.Context, 0, 0, 0, operation.Key) == 1
            && Sign(operation.Context, signature, ref length, data, data.Length) == 1;
        return isSigned ? signature : throw Failure();
    }

    /// <summary>Verifies with a DER SubjectPublicKeyInfo.</summary>
    /// <exception cref="CryptographicException">The key is malformed.</exception>
    public static bool VerifyEd25519(byte[] keyInfo, ReadOnlySpan<byte> data, ReadOnlySpan<byte> signature)
    {
        using var operation = new Operation(Import(keyInfo));
        return VerifyInit(operation.Context, out _, 0, 0, operation.Key) == 1
            && Verify(operation.Context, signature, signature.Length, data, data.Length) == 1;
    }

    /// <summary>Verifies RSA-PSS over SHA-256. Go signs with the longest possible salt, which .NET rejects.</summary>
    /// <exception cref="CryptographicException">The key is malformed.</exception>
    public static bool VerifyPss(byte[] keyInfo, ReadOnlySpan<byte> data, ReadOnlySpan<byte> signature)
    {
        using var operation = new Operation(Import(keyInfo));
        return VerifyInit(operation.Context, out var settings, Sha256(), 0, operation.Key) == 1
            && SetPadding(settings, PssPadding) > 0
            && Verify(operation.Context, signature, signature.Length, data, data.Length) == 1;
    }

    private static nint Import(byte[] keyInfo)
    {
        fixed (byte* start = keyInfo)
        {
            var cursor = start;
            return DecodePublicKey(0, &cursor, keyInfo.Length);
        }
    }

    private static CryptographicException Failure() => new("OpenSSL cannot use the key");

    [LibraryImport(Library, EntryPoint = "EVP_PKEY_new_raw_private_key")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint NewPrivateKey(int type, nint engine, ReadOnlySpan<byte> key, nint length);

    [LibraryImport(Library, EntryPoint = "EVP_PKEY_get_raw_public_key")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int GetPublicKey(nint key, Span<byte> output, ref nint length);

    [LibraryImport(Library, EntryPoint = "d2i_PUBKEY")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint DecodePublicKey(nint reused, byte** cursor, nint length);

    [LibraryImport(Library, EntryPoint = "EVP_PKEY_free")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial void FreeKey(nint key);

    [LibraryImport(Library, EntryPoint = "EVP_MD_CTX_new")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint NewContext();

    [LibraryImport(Library, EntryPoint = "EVP_MD_CTX_free")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial void FreeContext(nint context);

    [LibraryImport(Library, EntryPoint = "EVP_sha256")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint Sha256();

    [LibraryImport(Library, EntryPoint = "EVP_PKEY_CTX_set_rsa_padding")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetPadding(nint settings, int padding);

    [LibraryImport(Library, EntryPoint = "EVP_DigestSignInit")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SignInit(nint context, nint settings, nint digest, nint engine, nint key);

    [LibraryImport(Library, EntryPoint = "EVP_DigestSign")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Sign(
        nint context,
        Span<byte> signature,
        ref nint signatureLength,
        ReadOnlySpan<byte> data,
        nint length
    );

    [LibraryImport(Library, EntryPoint = "EVP_DigestVerifyInit")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int VerifyInit(nint context, out nint settings, nint digest, nint engine, nint key);

    [LibraryImport(Library, EntryPoint = "EVP_DigestVerify")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Verify(
        nint context,
        ReadOnlySpan<byte> signature,
        nint signatureLength,
        ReadOnlySpan<byte> data,
        nint length
    );

    [LibraryImport(Library, EntryPoint = "ERR_clear_error")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial void ClearErrors();

    private readonly struct Operation : IDisposable
    {
        public Operation(nint key)
        {
            (Key, Context) = (key, NewContext());
            if (Key == 0 || Context == 0)
            {
                Dispose();
                throw Failure();
            }
        }

        public nint Key { get; }

        public nint Context { get; }

        public void Dispose()
        {
            FreeContext(Context);
            FreeKey(Key);

            // TLS connections on this thread read the same error queue.
            ClearErrors();
        }
    }
}
